# As in production, DNS survives the death of a machine, and no workload preempts it.
spec:
  replicas: 3
  strategy: {type: Recreate, rollingUpdate: null}
  template:
    spec:
      priorityClassName: system-cluster-critical
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {k8s-app: kube-dns}}}
