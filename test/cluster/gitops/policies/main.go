// Command policies enforces NetworkPolicies on one node of test/cluster, with the controller of
// kube-router. Run it in the node's network namespace, with KUBECONFIG, and with the node's name as
// its argument. It has its own module, so that podlease does not depend on kube-router.
package main

import (
	"errors"
	"fmt"
	"os"
	"sync"

	"github.com/cloudnativelabs/kube-router/v2/pkg/controllers/netpol"
	"github.com/cloudnativelabs/kube-router/v2/pkg/healthcheck"
	"github.com/cloudnativelabs/kube-router/v2/pkg/options"
	core "k8s.io/client-go/informers/core/v1"
	networking "k8s.io/client-go/informers/networking/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
)

func main() {
	fmt.Fprintln(os.Stderr, "policies:", enforce(os.Args[1:]))
	os.Exit(1)
}

// enforce returns only with an error.
func enforce(args []string) error {
	if len(args) != 1 {
		return errors.New("give the name of the node as the only argument")
	}
	access, err := clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG"))
	if err != nil {
		return err
	}
	client, err := kubernetes.NewForConfig(access)
	if err != nil {
		return err
	}
	config := options.NewKubeRouterConfig()
	config.EnableIPv4, config.HostnameOverride = true, args[0]
	tables, sets, err := netpol.NewIPTablesHandlers(config)
	if err != nil {
		return err
	}
	pods := core.NewPodInformer(client, "", 0, nil)
	namespaces := core.NewNamespaceInformer(client, 0, nil)
	policies := networking.NewNetworkPolicyInformer(client, "", 0, nil)
	c, err := netpol.NewNetworkPolicyController(client, config, pods, policies, namespaces, &sync.Mutex{}, tables, sets)
	if err != nil {
		return err
	}
	for informer, handler := range map[cache.SharedIndexInformer]cache.ResourceEventHandler{
		pods: c.PodEventHandler, namespaces: c.NamespaceEventHandler, policies: c.NetworkPolicyEventHandler,
	} {
		if _, err := informer.AddEventHandler(handler); err != nil {
			return err
		}
		go informer.Run(nil)
	}
	var running sync.WaitGroup
	running.Add(1)
	heartbeats := make(chan *healthcheck.ControllerHeartbeat)
	go c.Run(heartbeats, nil, &running)
	for {
		<-heartbeats // the controller blocks unless they are read
	}
}
