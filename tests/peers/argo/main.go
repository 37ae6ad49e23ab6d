// SPDX-License-Identifier: Apache-2.0

// Syncs the manifests on standard input to a namespace, once, with the engine of Argo CD. That runs the hooks, assesses
// the health of the objects, and prunes those of earlier syncs.
//
//	helm template ... | argo NAMESPACE
package main

import (
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"github.com/argoproj/gitops-engine/pkg/cache"
	"github.com/argoproj/gitops-engine/pkg/sync"
	"github.com/argoproj/gitops-engine/pkg/sync/common"
	"github.com/argoproj/gitops-engine/pkg/utils/kube"
	"github.com/argoproj/gitops-engine/pkg/utils/tracing"
	"github.com/go-logr/logr"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// Marks the objects of the application, as in Argo CD.
const tracking = "argocd.argoproj.io/tracking-id"

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	namespace := os.Args[1]
	objects := must(kube.SplitYAML(must(io.ReadAll(os.Stdin))))
	for _, object := range objects {
		if err := unstructured.SetNestedField(object.Object, namespace, "metadata", "annotations", tracking); err != nil {
			log.Fatal(err)
		}
	}
	config := must(clientcmd.BuildConfigFromFlags("", clientcmd.RecommendedHomeFile))
	config.QPS, config.Burst = 100, 200
	state := cache.NewClusterCache(config, cache.SetNamespaces([]string{namespace}), cache.SetLogr(logr.Discard()),
		cache.SetPopulateResourceInfoHandler(func(object *unstructured.Unstructured, _ bool) (any, bool) {
			isTracked := object.GetAnnotations()[tracking] != "" && len(object.GetOwnerReferences()) == 0
			return isTracked, isTracked
		}))
	if err := state.EnsureSynced(); err != nil {
		log.Fatal(err)
	}
	phase, message, results := synchronize(config, state, objects, namespace)
	for _, result := range results {
		fmt.Println(result.ResourceKey.Kind, result.ResourceKey.Name, result.Message)
	}
	if !phase.Successful() {
		log.Fatal("the sync has failed: ", message)
	}
}

// This is the loop of Argo CD's controller. The package engine has one too, but that skips the hooks if no object differs.
func synchronize(config *rest.Config, state cache.ClusterCache, objects []*unstructured.Unstructured, namespace string) (
	phase common.OperationPhase, message string, results []common.ResourceSyncResult) {
	kubectl := &kube.KubectlCmd{Log: logr.Discard(), Tracer: tracing.NopTracer{}}
	isTracked := func(resource *cache.Resource) bool { return resource.Info.(bool) }
	started := metav1.Now()
	for !phase.Completed() {
		live := must(state.GetManagedLiveObjs(objects, isTracked))
		operation, cleanUp, err := sync.NewSyncContext("revision", sync.Reconcile(objects, live, namespace, state), config, config,
			kubectl, namespace, state.GetOpenAPISchema(), sync.WithPrune(true), sync.WithLogr(logr.Discard()),
			sync.WithInitialState(phase, message, results, started))
		must(operation, err).Sync()
		phase, message, results = operation.GetState()
		cleanUp()
		time.Sleep(2 * time.Second)
	}
	return
}
