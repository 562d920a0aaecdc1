package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/base/plaintext"
	"github.com/podlease/podlease/internal/base/redact"
	"github.com/podlease/podlease/internal/cli/adopt"
	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/manifest"
	"github.com/podlease/podlease/internal/cli/progress"
	"github.com/podlease/podlease/internal/cli/shortlist"
	"github.com/podlease/podlease/internal/cmdline/settings"
)

// workloadName is the argument of podlease adopt. Its zero value matches any workload.
type workloadName struct {
	kind schema.GroupVersionResource
	name string
}

// parseWorkloadName reads KIND/NAME or KIND NAME, with the spellings of kubectl.
func parseWorkloadName(args []string) (workloadName, error) {
	text := strings.Join(args, "/")
	if kind, name, ok := cluster.ParseWorkload(text); ok {
		return workloadName{kind, name}, nil
	}
	return workloadName{}, &settings.Error{Text: fmt.Sprintf("adopt: %q is not a workload: want KIND/NAME, such as "+
		"deployment/orders, with the kind deployment, statefulset, daemonset, cronjob or job; or --filename",
		redact.Passwords(text))}
}

func (n workloadName) matches(w advice.Workload) bool {
	sameKind := n.kind.Resource == strings.ToLower(w.Kind)+"s"
	named := n.name == w.Name && sameKind
	return n.name == "" || named
}

func (o *adoptOptions) facts(ctx context.Context, flags *settings.Flags, args []string) (f adopt.Facts, err error) {
	if o.Namespace != "" && len(validation.IsDNS1123Label(o.Namespace)) > 0 {
		return f, flags.Reject("namespace", o.Namespace, flags.Allowed("namespace"))
	}
	var name workloadName
	if len(args) > 0 || len(o.filenames) == 0 {
		if name, err = parseWorkloadName(args); err != nil {
			return f, err
		}
	}
	if len(o.filenames) == 0 {
		f, err = o.readCluster(ctx, name)
	} else {
		f, err = o.readManifest(ctx, name)
	}
	f.Kubeconfig = o.Kubeconfig
	f.Context = o.Context
	f.Tool = o.call
	return f, err
}

// readCluster reads the workload and the objects beside it. It fails if it cannot read the
// Services, because a plan without them could cut clients off.
func (o *adoptOptions) readCluster(ctx context.Context, name workloadName) (f adopt.Facts, err error) {
	k, err := connect(o.Config, "give a manifest in --filename")
	if err != nil {
		return f, err
	}

	namespace := cmp.Or(o.Namespace, k.Namespace)
	if f.Workload, err = k.Object(ctx, name.kind, namespace, name.name); err != nil {
		return f, err
	}
	if f.Beside, err = k.Objects(ctx, cluster.Services, namespace); err != nil {
		return f, err
	}

	skip := func(_ string, err error) { f.Unread = append(f.Unread, err) }
	f.Beside = append(f.Beside, k.Surroundings(ctx, namespace, skip)...)
	apps := appsv1.SchemeGroupVersion.WithResource
	for _, kind := range []schema.GroupVersionResource{
		apps("deployments"), apps("statefulsets"), apps("daemonsets"), batchv1.SchemeGroupVersion.WithResource("cronjobs"),
	} {
		objects, err := k.Objects(ctx, kind, namespace)
		f.Beside = append(f.Beside, objects...)
		if err != nil {
			f.Unread = append(f.Unread, err)
		}
	}

	if d, ok := f.Workload.(*appsv1.Deployment); ok {
		rollouts, err := readRollouts(ctx, k, d)
		f.Beside = append(f.Beside, rollouts...)
		if err != nil {
			f.Unread = append(f.Unread, err)
		}
	}

	w, _ := advice.AsWorkload(f.Workload)
	accounts := corev1.SchemeGroupVersion.WithResource("serviceaccounts")
	switch account, err := k.Object(ctx, accounts, namespace, adopt.AccountOf(w.Template.Spec)); {
	case err == nil:
		f.Beside = append(f.Beside, account)
	case !apierrors.IsNotFound(err) && !apierrors.IsForbidden(err): // few accounts are hooks, so a refusal is no news
		f.Unread = append(f.Unread, err)
	}

	f.Minor = k.Minor(ctx)
	return f, nil
}

// readRollouts finds the Argo Rollouts, which can run the Pods of a Deployment. Most clusters lack
// that kind, and then refuse most users too. So a refusal matters only if the Deployment has no Pods.
func readRollouts(ctx context.Context, k *cluster.Cluster, d *appsv1.Deployment) ([]metav1.Object, error) {
	rollouts := schema.GroupVersionResource{Group: "argoproj.io", Version: "v1alpha1", Resource: "rollouts"}
	list, err := k.CustomObjects(ctx, rollouts, d.Namespace)
	switch {
	case err == nil:
		return manifest.Read(bytes.NewReader(list))
	case apierrors.IsNotFound(err), d.Spec.Replicas == nil || *d.Spec.Replicas > 0:
		return nil, nil
	}
	return nil, fmt.Errorf("list Argo Rollouts: %w", err)
}

func rejectFile(name string, err error) error {
	return &settings.Error{Flag: "filename", Text: fmt.Sprintf("--filename %q: %v", redact.Passwords(name), err)}
}

func (o *adoptOptions) readFiles(ctx context.Context) (objects []metav1.Object, err error) {
	var files []string
	for _, value := range o.filenames {
		found, err := manifest.Files(value, o.recursive)
		if err != nil {
			return nil, rejectFile(value, err)
		}
		o.warnAboutKustomizations(found)
		files = append(files, found...)
	}
	for n, file := range files {
		if file != "-" { // the user may be typing
			progress.Step(ctx, "reading file %d of %d", n+1, len(files))
		}
		read, err := callOrCancel(ctx, func() ([]metav1.Object, error) { return manifest.ReadFile(ctx, file) })
		if err != nil {
			return nil, rejectFile(file, err)
		}
		objects = append(objects, read...)
	}
	return objects, nil
}

// warnAboutKustomizations does not wait for the plan, because the files of an overlay often give
// none, and their error would hide the cause.
func (o *adoptOptions) warnAboutKustomizations(files []string) {
	var ignored []string
	for _, file := range files {
		if manifest.IsKustomization(file) {
			ignored = append(ignored, plaintext.Escape(redact.Passwords(file)))
		}
	}
	if len(ignored) > 0 {
		fmt.Fprintf(o.stderr, "warning: adopt does not apply %s, so it may not see the workload that you deploy: "+
			"run kubectl kustomize DIR | podlease adopt -f -\n", shortlist.Of(ignored, adopt.MaxNamed))
	}
}

func (o *adoptOptions) readManifest(ctx context.Context, name workloadName) (f adopt.Facts, err error) {
	objects, err := o.readFiles(ctx)
	if err != nil {
		return f, err
	}
	f.FromFiles = true
	f.Skipped = skipped(objects, name)
	if f.Workload, err = pickWorkload(objects, name, o.Namespace); err != nil {
		if len(f.Skipped) > 0 {
			err = fmt.Errorf("%w; adopt skips %s", err, shortlist.Of(f.Skipped, adopt.MaxNamed))
		}
		return f, rejectFile(strings.Join(o.filenames, ", "), err)
	}
	namespace := cmp.Or(f.Workload.GetNamespace(), o.Namespace)
	for _, object := range objects { // a chart often leaves the namespace to Helm
		if own := object.GetNamespace(); own == namespace || own == "" || namespace == "" {
			object.SetNamespace(namespace)
			f.Beside = append(f.Beside, object)
		} else {
			f.Elsewhere = append(f.Elsewhere, object)
		}
	}
	return f, nil
}

// skips reports whether the object is a hook of Helm. adopt considers a hook only if the user names
// it.
func (n workloadName) skips(object metav1.Object) bool {
	return n.name == "" && object.GetAnnotations()["helm.sh/hook"] != ""
}

// skipped describes the workloads that pickWorkload does not consider.
func skipped(objects []metav1.Object, name workloadName) (texts []string) {
	for _, object := range objects {
		if other, ok := object.(*manifest.Foreign); ok {
			texts = append(texts, other.Describe())
		}
		if w, ok := advice.AsWorkload(object); ok && name.skips(object) {
			texts = append(texts, fmt.Sprintf("%s %s (a hook of Helm)", w.Kind, w.Name))
		}
	}
	return texts
}

// pickWorkload finds the named workload, or the only one.
func pickWorkload(objects []metav1.Object, name workloadName, namespace string) (metav1.Object, error) {
	var found []metav1.Object
	var names []string
	var elsewhere error
	for _, object := range objects {
		w, ok := advice.AsWorkload(object)
		if !ok || name.skips(object) {
			continue
		}

		names = append(names, w.Target())
		if w.Namespace != "" {
			names[len(names)-1] += " -n " + w.Namespace
		}

		switch {
		case !name.matches(w):
		case namespace == "" || w.Namespace == "" || w.Namespace == namespace:
			found = append(found, object)
		default:
			elsewhere = fmt.Errorf("%s %s has the namespace %q, but --namespace is %q: want the same in both; "+
				"helm template needs --namespace too", w.Kind, w.Name, w.Namespace, namespace)
		}
	}

	switch {
	case len(found) == 1:
		return found[0], nil
	case len(found) == 0 && elsewhere != nil:
		return nil, elsewhere
	case len(names) == 0:
		return nil, errors.New("it has no workload: want a Deployment, StatefulSet, DaemonSet, CronJob or Job")
	}
	return nil, fmt.Errorf("%d workloads match: name one of %s", len(found), shortlist.Of(names, adopt.MaxNamed))
}
