package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cmdline/settings"
)

// clusterOptions select a cluster and its namespaces, with the same flags as kubectl.
type clusterOptions struct {
	cluster.Config
	cluster.Scope
}

func (o *clusterOptions) addFlags(f *settings.Flags) {
	o.addConnectionFlags(f)
	f.String(&o.Namespace, "", settings.Flag{
		Name: "namespace", Short: "n", Usage: "the namespace of the Pods",
		Default: "the part of NAME before its first slash, else the context's namespace",
		Allowed: "the name of a namespace",
	})
	f.Bool(&o.All, false, settings.Flag{
		Name: "all-namespaces", Short: "A", Usage: "the Pods of all namespaces",
	})
}

// addConnectionFlags adds the flags that select a cluster.
func (o *clusterOptions) addConnectionFlags(f *settings.Flags) {
	f.String(&o.Kubeconfig, "", settings.Flag{
		Name: "kubeconfig", Usage: "the kubeconfig for the API server", Allowed: "a file that can be read",
		Default: "$KUBECONFIG, ~/.kube/config, or the Pod's ServiceAccount",
	})
	f.String(&o.Context, "", settings.Flag{
		Name: "context", Usage: "the context of the kubeconfig", Default: "the current context",
		Allowed: "the name of a context in the kubeconfig",
	})
}

func (o *clusterOptions) check(f *settings.Flags) error {
	if o.All && o.Namespace != "" {
		return f.Reject("namespace", o.Namespace, "either --namespace or --all-namespaces")
	}
	return nil
}

// completionTimeout bounds the requests for a completion, because the user waits for it.
const completionTimeout = 2 * time.Second

// completeNames completes --namespace, and the argument NAME with locks and workloads.
func (t *tool) completeNames(c *cobra.Command, o *clusterOptions) *cobra.Command {
	c.ValidArgsFunction = func(c *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return t.complete(c, o, func(ctx context.Context, k *cluster.Cluster) ([]string, error) {
			candidates, err := k.Find(ctx, o.Scope, "")
			var names []string
			for _, c := range candidates {
				_, workload, _ := strings.Cut(c.Workload, "/")
				for _, name := range []string{c.Lock, workload} {
					if strings.HasPrefix(name, typed) {
						names = append(names, name)
						break
					}
				}
			}
			return names, err
		})
	}
	return t.completeNamespaces(c, o)
}

// completeNamespaces completes --namespace.
func (t *tool) completeNamespaces(c *cobra.Command, o *clusterOptions) *cobra.Command {
	namespaces := func(c *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
		return t.complete(c, o, func(ctx context.Context, k *cluster.Cluster) ([]string, error) {
			list := &corev1.NamespaceList{}
			if err := k.List(ctx, cluster.Namespaces, "", metav1.ListOptions{}, list); err != nil {
				return nil, err
			}
			var names []string
			for _, n := range list.Items {
				names = append(names, n.Name)
			}
			return names, nil
		})
	}
	if err := c.RegisterFlagCompletionFunc("namespace", namespaces); err != nil {
		panic(err) // the flag does not exist
	}
	return c
}

// connect returns a cluster. If there is none, the error also says what to do outside Kubernetes.
func connect(config cluster.Config, outside string) (*cluster.Cluster, error) {
	k, err := cluster.Connect(config)
	if errors.Is(err, cluster.ErrNoCluster) {
		err = fmt.Errorf("%w; or, outside Kubernetes, %s", err, outside)
	}
	return k, err
}

// complete returns no names after an error, because a shell cannot show it.
func (t *tool) complete(c *cobra.Command, o *clusterOptions,
	names func(context.Context, *cluster.Cluster) ([]string, error),
) ([]string, cobra.ShellCompDirective) {
	ctx, cancel := context.WithTimeout(c.Context(), completionTimeout)
	defer cancel()
	k, err := cluster.Connect(o.Config)
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	found, err := names(ctx, k)
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	slices.Sort(found)
	return slices.Compact(found), cobra.ShellCompDirectiveNoFileComp
}
