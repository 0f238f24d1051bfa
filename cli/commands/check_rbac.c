/* SPDX-License-Identifier: Apache-2.0 */
/* The table of required RBAC permissions. test/unit/cli/check_cli_rbac.c verifies that it matches the
 * manifests. */
#include "cli/commands/check_rbac.h"

#include <string.h>

#define METALLB_GROUP   "metallb.io"
#define NO_EVENTS       "it records no events"
#define NO_METRICS      "its metrics cannot be scraped over HTTPS"
#define NO_STATE        "its ConfigurationState is missing or stale"
#define NO_BGP          "it cannot validate or diagnose the BGP configuration"
#define NO_WEBHOOK_CERT "the webhook gets no certificate, so pools cannot be changed"
#define NO_REPORT       "it cannot report its interfaces, members and self-test results"
#define NO_MARKS        "--mark-dead-pods has no effect"
#define NO_L2STATUS     "it cannot report which Services it announces"
#define NO_ROUTES       "it announces nothing with BGP"
#define NO_BGPSTATUS    "it cannot report which Services it announces with BGP"

const struct check_rbac_rule check_rbac_rules[CHECK_RBAC_N_PROBES] = {
        { "controller", "list watch", "", "services", nullptr, false, nullptr },
        { "controller", "list watch", "", "namespaces", nullptr, false, nullptr },
        { "controller", "list watch", "", "nodes", nullptr, false, "it may assign the IP of a node" },
        { "controller", "patch", "", "services/status", nullptr, false, "it falls back to the update verb" },
        { "controller", "create patch", "", "events", nullptr, false, NO_EVENTS },
        { "controller", "list watch", "", "pods", nullptr, false, "it cannot detect a second controller" },
        { "controller", "list watch", "discovery.k8s.io", "endpointslices", nullptr, false,
                "the Announced condition cannot report missing endpoints" },
        { "controller", "list watch patch", "admissionregistration.k8s.io", "validatingwebhookconfigurations",
                "metallb-webhook-configuration", false, NO_WEBHOOK_CERT },
        { "controller", "list watch patch", "apiextensions.k8s.io", "customresourcedefinitions",
                "bgppeers.metallb.io", false, "BGPPeers cannot be converted between API versions" },
        { "controller", "create", "authentication.k8s.io", "tokenreviews", nullptr, false, NO_METRICS },
        { "controller", "create", "authorization.k8s.io", "subjectaccessreviews", nullptr, false,
                NO_METRICS },
        { "controller", "list watch", METALLB_GROUP, "ipaddresspools", nullptr, true, nullptr },
        { "controller", "list watch", METALLB_GROUP, "l2advertisements", nullptr, true,
                "pools do not report whether they are advertised" },
        { "controller", "list watch", METALLB_GROUP, "bgppeers", nullptr, true, NO_BGP },
        { "controller", "list watch", METALLB_GROUP, "bgpadvertisements", nullptr, true, NO_BGP },
        { "controller", "list watch", METALLB_GROUP, "bfdprofiles", nullptr, true, NO_BGP },
        { "controller", "list watch", METALLB_GROUP, "communities", nullptr, true, NO_BGP },
        { "controller", "list watch", METALLB_GROUP, "servicel2statuses", nullptr, true,
                "Services get no Announced condition" },
        { "controller", "list watch", METALLB_GROUP, "servicebgpstatuses", nullptr, true,
                "the Announced condition does not cover BGP" },
        { "controller", "patch", METALLB_GROUP, "ipaddresspools/status", nullptr, true,
                "pools show no counters and conditions" },
        { "controller", "patch", METALLB_GROUP, "l2advertisements/status", nullptr, true,
                "advertisements show no conditions" },
        { "controller", "list watch create patch", METALLB_GROUP, "configurationstates", nullptr, true,
                NO_STATE },
        { "controller", "patch", METALLB_GROUP, "configurationstates/status", nullptr, true, NO_STATE },
        { "controller", "create", "coordination.k8s.io", "leases", nullptr, true,
                "it cannot use a Lease for leader election" },
        { "controller", "get update", "coordination.k8s.io", "leases", "metallb-controller", true,
                "it cannot use a Lease for leader election" },
        { "controller", "get", "", "pods", nullptr, true,
                "the objects that it creates are not deleted on uninstall" },
        { "controller", "list watch", "", "configmaps", nullptr, true,
                "it cannot detect a ConfigMap from before MetalLB 0.13" },
        { "speaker", "list watch", "", "services", nullptr, false, nullptr },
        { "speaker", "list watch", "", "nodes", nullptr, false, nullptr },
        { "speaker", "list watch", "discovery.k8s.io", "endpointslices", nullptr, false, nullptr },
        { "speaker", "create patch", "", "events", nullptr, false, NO_EVENTS },
        { "speaker", "create", "authentication.k8s.io", "tokenreviews", nullptr, false, NO_METRICS },
        { "speaker", "create", "authorization.k8s.io", "subjectaccessreviews", nullptr, false, NO_METRICS },
        { "speaker", "list watch", METALLB_GROUP, "ipaddresspools", nullptr, true, nullptr },
        { "speaker", "list watch", METALLB_GROUP, "l2advertisements", nullptr, true, nullptr },
        { "speaker", "list watch create patch delete", METALLB_GROUP, "servicel2statuses", nullptr, true,
                NO_L2STATUS },
        { "speaker", "patch", METALLB_GROUP, "servicel2statuses/status", nullptr, true, NO_L2STATUS },
        { "speaker", "list watch create patch", METALLB_GROUP, "configurationstates", nullptr, true,
                NO_REPORT },
        { "speaker", "patch", METALLB_GROUP, "configurationstates/status", nullptr, true, NO_STATE },
        { "speaker", "get list watch", "", "pods", nullptr, true,
                "it discovers other speakers late or not at all" },
        { "speaker", "list watch", METALLB_GROUP, "bgppeers", nullptr, true, NO_ROUTES },
        { "speaker", "list watch", METALLB_GROUP, "bgpadvertisements", nullptr, true, NO_ROUTES },
        { "speaker", "list watch", METALLB_GROUP, "bfdprofiles", nullptr, true,
                "it cannot use BGPPeers that have a bfdProfile" },
        { "speaker", "list watch", METALLB_GROUP, "communities", nullptr, true,
                "it cannot use BGPAdvertisements that name a community" },
        { "speaker", "list watch create patch delete", METALLB_GROUP, "servicebgpstatuses", nullptr, true,
                NO_BGPSTATUS },
        { "speaker", "patch", METALLB_GROUP, "servicebgpstatuses/status", nullptr, true, NO_BGPSTATUS },
        { "controller", "patch", "", "pods/status", nullptr, false, NO_MARKS },
        { "controller", "list watch", "coordination.k8s.io", "leases", nullptr, false, NO_MARKS },
        [CHECK_RBAC_METALLB_PROBE] = { "speaker", "list", "", "namespaces", nullptr, false, nullptr },
};

bool check_rbac_is_bgp(const struct check_rbac_rule *r)
{
        static const char *const resources[] = { "bgppeers", "bgpadvertisements", "bfdprofiles",
                "communities", "servicebgpstatuses", "servicebgpstatuses/status" };

        for (size_t i = 0; i < ARRAY_LEN(resources); i++)
                if (strcmp(r->resource, resources[i]) == 0)
                        return true;
        return false;
}

const char *check_rbac_verb(const struct check_rbac_rule *r, unsigned i, size_t *ret_len)
{
        const char *verb = r->verbs;

        for (; i > 0 && verb; i--) {
                verb = strchr(verb, ' ');
                if (verb)
                        verb++;
        }
        *ret_len = verb ? strcspn(verb, " ") : 0;
        return verb;
}
