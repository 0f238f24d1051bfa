// SPDX-License-Identifier: Apache-2.0

// externaldns is ExternalDNS without its forty DNS providers: the real Service source, ownership registry, planner and in-memory
// provider, wired as in its controller. It prints the zone as a JSON line after each change.
//
// usage: externaldns KUBECONFIG ZONE OWNER
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"sigs.k8s.io/external-dns/endpoint"
	"sigs.k8s.io/external-dns/pkg/apis/externaldns"
	"sigs.k8s.io/external-dns/plan"
	"sigs.k8s.io/external-dns/provider"
	"sigs.k8s.io/external-dns/provider/inmemory"
	"sigs.k8s.io/external-dns/registry"
	"sigs.k8s.io/external-dns/registry/txt"
	"sigs.k8s.io/external-dns/source"
)

var records = []string{endpoint.RecordTypeA, endpoint.RecordTypeAAAA, endpoint.RecordTypeCNAME}

func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func once(ctx context.Context, from source.Source, to registry.Registry) error {
	current, err := to.Records(ctx)
	if err != nil {
		return err
	}
	ctx = context.WithValue(ctx, provider.RecordsContextKey, current)
	wanted, err := from.Endpoints(ctx)
	if err != nil {
		return err
	}
	wanted, err = to.AdjustEndpoints(wanted)
	if err != nil {
		return err
	}
	p := &plan.Plan{Policies: []plan.Policy{&plan.SyncPolicy{}}, Current: current, Desired: wanted,
		DomainFilter: endpoint.MatchAllDomainFilters{to.GetDomainFilter()}, ManagedRecords: records, OwnerID: to.OwnerID()}
	changes := p.Calculate().Changes
	if !changes.HasChanges() {
		return nil
	}
	if err := to.ApplyChanges(ctx, changes); err != nil {
		return err
	}
	current, err = to.Records(ctx)
	if err != nil {
		return err
	}
	zone := map[string][]string{}
	for _, e := range current {
		zone[e.DNSName+" "+e.RecordType] = e.Targets
	}
	return json.NewEncoder(os.Stdout).Encode(zone)
}

func main() {
	ctx := context.Background()
	config := externaldns.NewConfig()
	must(config.ParseFlags([]string{"--kubeconfig", os.Args[1], "--source", "service", "--provider", "inmemory", "--policy", "sync",
		"--txt-prefix", "own-", "--txt-owner-id", os.Args[3]}))
	sourceConfig, err := source.NewSourceConfig(config)
	must(err)
	client, err := sourceConfig.ClientGenerator().KubeClient()
	must(err)
	from, err := source.NewServiceSource(ctx, client, sourceConfig)
	must(err)
	to, err := txt.New(config, inmemory.NewInMemoryProvider(inmemory.InMemoryInitZones([]string{os.Args[2]})))
	must(err)
	for ; ; time.Sleep(500 * time.Millisecond) {
		if err := once(ctx, from, to); err != nil {
			fmt.Fprintln(os.Stderr, err)
		}
	}
}
