# A workload with the sidecar, written by hand, for a cluster without podlease's controller.
# With the controller, podlease.io/mode replaces all this: see docs/recipes.md.
# The cluster needs the images of podlease-sidecar and of the sample app (`make image sample-image`).
#
#   kubectl apply -k config/samples
#   kubectl -n podlease-sample get pods -L podlease.io/role
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: podlease-sample
resources:
- namespace.yaml
- role.yaml
- rolebinding.yaml
- redis.yaml
- app.yaml
