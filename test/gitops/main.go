// SPDX-License-Identifier: Apache-2.0

// argodiff compares a stream of JSON objects on stdin with the live objects, using Argo CD's diff engine in three modes:
// the default of `argocd app diff`, structured merge (the sync option ServerSideApply=true), and server-side diff. It prints
// one JSON line per object: the modes in which the object differs, its health, and its sync wave.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"

	"github.com/argoproj/gitops-engine/pkg/diff"
	"github.com/argoproj/gitops-engine/pkg/health"
	"github.com/argoproj/gitops-engine/pkg/sync/syncwaves"
	"github.com/argoproj/gitops-engine/pkg/utils/kube"
	"github.com/argoproj/gitops-engine/pkg/utils/tracing"
	"github.com/go-logr/logr"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/restmapper"
	"k8s.io/client-go/tools/clientcmd"
)

const manager = "argocd-controller" // Argo CD's name in managedFields

type engine struct {
	client    dynamic.Interface
	mapper    meta.RESTMapper
	namespace string
	modes     map[string][]diff.Option
	cleanup   func() // removes temporary files
}

type result struct {
	Kind      string            `json:"kind"`
	Name      string            `json:"name"`
	Live      bool              `json:"live"`
	Wave      int               `json:"wave"`
	Health    string            `json:"health"` // "": Argo CD has no health check for this kind, which counts as healthy
	Why       string            `json:"why"`
	Different map[string]string `json:"different"` // by diff mode: the live and the predicted object
}

func newEngine(config *rest.Config, namespace string) (*engine, error) {
	client, err := dynamic.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	found, err := discovery.NewDiscoveryClientForConfig(config)
	if err != nil {
		return nil, err
	}
	groups, err := restmapper.GetAPIGroupResources(found)
	if err != nil {
		return nil, err
	}
	ctl := &kube.KubectlCmd{Log: logr.Discard(), Tracer: tracing.NopTracer{}}
	schema, parser, err := ctl.LoadOpenAPISchema(config)
	if err != nil {
		return nil, err
	}
	apply, cleanup, err := kube.ManageServerSideDiffDryRuns(config, schema, tracing.NopTracer{}, logr.Discard(), nil)
	if err != nil {
		return nil, err
	}
	common := []diff.Option{diff.WithLogr(logr.Discard()), diff.WithManager(manager), diff.WithGVKParser(parser)}
	with := func(more ...diff.Option) []diff.Option { return append(append([]diff.Option{}, common...), more...) }
	return &engine{client, restmapper.NewDiscoveryRESTMapper(groups), namespace, map[string][]diff.Option{
		"default":    with(),
		"structured": with(diff.WithStructuredMergeDiff(true)),
		"server": with(diff.WithServerSideDiff(true),
			diff.WithServerSideDryRunner(diff.NewK8sServerSideDryRunner(apply))),
	}, cleanup}, nil
}

func (e *engine) live(o *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	gvk := o.GroupVersionKind()
	m, err := e.mapper.RESTMapping(gvk.GroupKind(), gvk.Version)
	if err != nil {
		return nil, err
	}
	var at dynamic.ResourceInterface = e.client.Resource(m.Resource)
	if m.Scope.Name() == meta.RESTScopeNameNamespace {
		if o.GetNamespace() == "" {
			o.SetNamespace(e.namespace)
		}
		at = e.client.Resource(m.Resource).Namespace(o.GetNamespace())
	}
	found, err := at.Get(context.Background(), o.GetName(), metav1.GetOptions{})
	if kerrors.IsNotFound(err) {
		return nil, nil
	}
	return found, err
}

func (e *engine) compare(o *unstructured.Unstructured) (*result, error) {
	v := &result{Kind: o.GetKind(), Name: o.GetName(), Wave: syncwaves.Wave(o), Different: map[string]string{}}
	live, err := e.live(o)
	if err != nil || live == nil {
		return v, err
	}
	v.Live = true
	for mode, options := range e.modes {
		r, err := diff.Diff(o.DeepCopy(), live.DeepCopy(), options...)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", mode, err)
		}
		if r.Modified {
			v.Different[mode] = fmt.Sprintf("is %s, would be %s", r.NormalizedLive, r.PredictedLive)
		}
	}
	h, err := health.GetResourceHealth(live, nil)
	if h != nil {
		v.Health, v.Why = string(h.Status), h.Message
	}
	return v, err
}

func run(kubeconfig, namespace string) error {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return err
	}
	config.QPS, config.Burst = 1000, 1000
	e, err := newEngine(config, namespace)
	if err != nil {
		return err
	}
	defer e.cleanup()
	out := json.NewEncoder(os.Stdout)
	for in := json.NewDecoder(os.Stdin); ; {
		o := &unstructured.Unstructured{}
		if err := in.Decode(&o.Object); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		v, err := e.compare(o)
		if err == nil {
			err = out.Encode(v)
		}
		if err != nil {
			return fmt.Errorf("%s %s: %w", o.GetKind(), o.GetName(), err)
		}
	}
}

func main() {
	kubeconfig := flag.String("kubeconfig", os.Getenv("KUBECONFIG"), "")
	namespace := flag.String("namespace", "metallb-system", "namespace for objects that do not specify one")
	flag.Parse()
	if err := run(*kubeconfig, *namespace); err != nil {
		log.Fatal(err)
	}
}
