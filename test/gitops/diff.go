// SPDX-License-Identifier: Apache-2.0

// Compares objects with the live ones in three modes: the default of `argocd app diff`, structured merge (the sync option
// ServerSideApply=true), and server-side diff.

package main

import (
	"encoding/json"
	"fmt"
	"os"

	"github.com/argoproj/argo-cd/gitops-engine/pkg/diff"
	"github.com/argoproj/argo-cd/gitops-engine/pkg/health"
	"github.com/argoproj/argo-cd/gitops-engine/pkg/sync/syncwaves"
	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

type result struct {
	Kind      string            `json:"kind"`
	Name      string            `json:"name"`
	Live      bool              `json:"live"`
	Wave      int               `json:"wave"`
	Health    string            `json:"health"` // "": Argo CD has no health check for this kind, which counts as healthy
	Why       string            `json:"why"`
	Different map[string]string `json:"different"` // by diff mode: the live and the predicted object
}

func (c *cluster) diffModes() (map[string][]diff.Option, func(), error) {
	_, parser, err := c.kubectl.LoadOpenAPISchema(c.config)
	if err != nil {
		return nil, nil, err
	}
	apply, cleanup, err := c.kubectl.ManageServerSideDiffDryRuns(c.config)
	if err != nil {
		return nil, nil, err
	}
	with := func(more ...diff.Option) []diff.Option {
		return append(more, diff.WithLogr(logr.Discard()), diff.WithManager(manager), diff.WithGVKParser(parser))
	}
	return map[string][]diff.Option{
		"default":    with(),
		"structured": with(diff.WithStructuredMergeDiff(true)),
		"server": with(diff.WithServerSideDiff(true),
			diff.WithServerSideDryRunner(diff.NewK8sServerSideDryRunner(apply))),
	}, cleanup, nil
}

func compare(o, live *unstructured.Unstructured, modes map[string][]diff.Option) (*result, error) {
	v := &result{Kind: o.GetKind(), Name: o.GetName(), Live: live != nil, Wave: syncwaves.Wave(o), Different: map[string]string{}}
	if live == nil {
		return v, nil
	}
	for mode, options := range modes {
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

// printDiffs prints one JSON line per object: the modes in which the object differs, its health, and its sync wave.
func (c *cluster) printDiffs(targets []*unstructured.Unstructured) error {
	modes, cleanup, err := c.diffModes()
	if err != nil {
		return err
	}
	defer cleanup()
	live, err := c.live(targets)
	if err != nil {
		return err
	}
	for i, o := range targets {
		v, err := compare(o, live[i], modes)
		if err == nil {
			err = json.NewEncoder(os.Stdout).Encode(v)
		}
		if err != nil {
			return fmt.Errorf("%s %s: %w", o.GetKind(), o.GetName(), err)
		}
	}
	return nil
}
