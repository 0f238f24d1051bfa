/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the planner with scripts and their expected transcripts. Commands in addition to those of
 * test/lib/ipam/fixture.h:
 *   plan KEY...       plan the Services in order and store their writes
 *   drain             plan all Services that the allocator reports as runnable
 *   restart [N]       create a new allocator, claim, and plan all Services in an order that depends
 *                     on N; Services without a write or an event are not printed
 *   status KEY JSON   another client writes the ingress list
 *   wipe KEY          another client clears the status and the pool annotation
 *   replace KEY       another client replaces the object, which drops the pool annotation
 *   refused KEY TEXT  store a False condition with the message TEXT, as an earlier version did
 *   stale, fresh      stop or resume storing writes in the cache
 *   logs              also print log entries
 *   class C           set --lb-class
 *   pools             print the pool counters */
#include "common/ipam/plan.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "test/lib/alloc_fault.h"
#include "test/lib/ipam/audit.h"
#include "test/lib/ipam/fixture.h"
#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

static const char *full_key(char out[static 128], const char *name)
{
        (void)snprintf(out, 128, "%s%s", strchr(name, '/') ? "" : "d/", name);
        return out;
}

static void do_plans(struct ipam_fixture *w, char *args)
{
        const char *word, *sep = "";
        char key[128];

        while ((word = strsep(&args, " "))) {
                buf_adds(&w->out, sep);
                ipam_fixture_plan(w, full_key(key, word));
                sep = "\n";
        }
}

static void do_drain(struct ipam_fixture *w)
{
        const char *key;
        char copy[128];

        for (int i = 0; (key = ipam_next_runnable(w->m)); i++) {
                ck_assert_int_lt(i, 100);
                (void)snprintf(copy, sizeof(copy), "%s", key);
                buf_adds(&w->out, i ? "\n" : "");
                ipam_fixture_plan(w, copy);
        }
        if (w->out.len == 0 || w->out.p[w->out.len - 1] == '\n')
                buf_adds(&w->out, "nobody");
}

static void do_restart(struct ipam_fixture *w, uint64_t seed)
{
        size_t writes = w->n_writes, events = w->n_events, len;

        ipam_fixture_restart(w);
        ipam_fixture_claim_all(w, seed);
        buf_adds(&w->out, "restart");
        for (size_t i = 0; i < w->n_svcs; i++) {
                size_t before = w->n_writes + w->n_events;

                len = w->out.len;
                buf_adds(&w->out, "\n");
                ipam_fixture_plan(w, w->svcs[(i + seed) % w->n_svcs].key);
                if (before == w->n_writes + w->n_events) {
                        w->out.len = len;
                        w->out.p[len] = '\0';
                }
        }
        if (writes == w->n_writes && events == w->n_events)
                buf_adds(&w->out, " quiet");
}

static void do_status(struct ipam_fixture *w, char *args)
{
        const char *name = strsep(&args, " ");
        char key[128];

        ipam_fixture_set_status(w, full_key(key, name), args);
}

static void do_wipe(struct ipam_fixture *w, const char *key)
{
        struct ipam_fixture_svc *s = ipam_fixture_find_svc(w, key);

        free(s->pool);
        free(s->condition);
        s->pool = s->condition = NULL;
        ipam_fixture_set_status(w, key, NULL);
}

static void do_replace(struct ipam_fixture *w, const char *key)
{
        struct ipam_fixture_svc *s = ipam_fixture_find_svc(w, key);

        free(s->pool);
        s->pool = NULL;
        s->o = object_free(s->o);
}

static void do_refused(struct ipam_fixture *w, char *args)
{
        CLEANUP(buf_fini) struct buf b = BUF_INIT;
        char key[128];
        struct ipam_fixture_svc *s = ipam_fixture_find_svc(w, full_key(key, strsep(&args, " ")));

        buf_addf(&b, "[{'type':'%s','status':'False','reason':'AllocationFailed','message':'%s'}]",
                PLAN_CONDITION, args);
        free(s->condition);
        s->condition = buf_take(&b);
        s->o = object_free(s->o);
}

static void run_command(struct ipam_fixture *w, const char *line)
{
        CLEANUP(freep) char *copy = strdup(line);
        char *args = copy, *verb = strsep(&args, " ");
        size_t before = w->out.len;
        char key[128];

        if (strcmp(verb, "plan") == 0)
                do_plans(w, args);
        else if (strcmp(verb, "drain") == 0)
                do_drain(w);
        else if (strcmp(verb, "restart") == 0)
                do_restart(w, args ? strtoull(args, NULL, 10) : 1);
        else if (strcmp(verb, "status") == 0)
                do_status(w, args);
        else if (strcmp(verb, "wipe") == 0)
                do_wipe(w, full_key(key, args));
        else if (strcmp(verb, "replace") == 0)
                do_replace(w, full_key(key, args));
        else if (strcmp(verb, "refused") == 0)
                do_refused(w, args);
        else if (strcmp(verb, "stale") == 0)
                w->stale = true;
        else if (strcmp(verb, "fresh") == 0)
                w->stale = false;
        else if (strcmp(verb, "logs") == 0)
                w->show_logs = true;
        else if (strcmp(verb, "class") == 0)
                w->conf.lb_class = strcmp(args, "x") == 0 ? "x" : "";
        else if (strcmp(verb, "pools") == 0)
                ipam_fixture_show_pools(w);
        else
                ck_assert_msg(ipam_fixture_exec(w, line), "unknown line: %s", line);
        if (w->out.len > before)
                buf_addc(&w->out, '\n');
        ipam_audit(w->m);
}

struct script {
        const char *name, *lines, *want;
};

static void check_script(const struct script *s)
{
        CLEANUP(freep) char *copy = strdup(s->lines);
        char *args = copy, *line;
        struct ipam_fixture *w = calloc(1, sizeof(*w));

        ck_assert_ptr_nonnull(w);
        ipam_fixture_init(w, 0);
        while ((line = strsep(&args, "\n")))
                if (*line)
                        run_command(w, line);
        ck_assert_msg(strcmp(buf_str(&w->out), s->want) == 0, "%s: got\n%s\nwant\n%s", s->name,
                buf_str(&w->out), s->want);
        ipam_fixture_fini(w);
        free(w);
}

/* clang-format off */
#define ASSIGNED(ip) "True IPAllocated: Assigned IP [\"" ip "\"] from pool \"a\"."
#define EVENT(ip)    " N:IPAllocated: Assigned IP [\"" ip "\"]."
#define FULL_BY_NODE "no available IPs: pool \"a\" has no free IPv4 address, the rest is reserved; 10.0.0.0 belongs to a node"
#define NO_POOL(x) \
        "False AllocationFailed: there is no address pool. W:AllocationFailed: Failed to allocate IP for \"d/" x "\": " \
        "there is no address pool in the controller's namespace (kubectl get ipaddresspools -A shows all)."
#define TYPO_MESSAGE "annotation loadBalancerIP is ignored: did you mean metallb.io/loadBalancerIPs?"
#define TAKEOVER_EVENT(key, what) TAKEOVER_EVENT_BY(key, what, "another client")
#define TAKEOVER_EVENT_BY(key, what, by) \
        " W:ClearAssignment: current IP for \"" key "\" not allowed by config, will attempt for new IP assignment: " what \
        " was written by " by ". If another load balancer handles this Service, give one of the two its own " \
        "loadBalancerClass. On k3s, turn off ServiceLB (k3s server --disable servicelb)."
#define EXTERNAL_IP_EVENT(key) \
        " W:ExternalIPInUse: 10.0.0.0 in spec.externalIPs is assigned to Service " key \
        ", so traffic to a port that both use may reach the wrong Service. Remove the IP from spec.externalIPs."
#define DEFERRED_MESSAGE \
        "pool \"c\" has no free IPv4 address; pool \"d\" has no free IPv4 address, the rest is reserved; pool \"b\" does not allow the namespace."
#define IPV6_UNCOVERED(why) \
        "False AllocationFailed: " why "fd00::1 is in no pool. W:AllocationFailed: Failed to allocate IP for \"d/z\": " why \
        "fd00::1 is in no pool."
#define NOT_AUTO "assigns addresses only on request (autoAssign is false)"
#define NO_IP(s, reason, why) \
        s " pending(" reason ") False AllocationFailed: no available IPs: pool \"a\" " why "." \
        " W:AllocationFailed: Failed to allocate IP for \"d/" s "\": no available IPs: pool \"a\" " why "."
#define NODE_IP_EVENT(ip) \
        " W:NodeIPAssigned: the requested IP " ip " is an address of a Node. If the node really has it, the Service's ports hide the " \
        "node's own, and the IP cannot fail over. Request another IP unless you intend that."
#define KEEPS_FIRST_IP "refused x keeps IP [\\\"10.0.0.0\\\"], but "
#define NOT_FIRST_POOL \
        "pool \"a\" has no IPv6 range; pool \"b\" adds an IP to one from another pool only with ipFamilyPolicy RequireDualStack"
#define NEW(s, ip)   s " assigned [" ip "] pool=a " ASSIGNED(ip) EVENT(ip) "\n"

static const struct script scripts[] = {
        { "a pool is split in two steps: only the name of the new pool is written",
          "orphans 3000\npool a 10.0.0.0/30\nsvc x\nplan x\npool a 10.0.0.2/31\ndrain\nplan x\ntick 1000\npool b 10.0.0.0/32\ndrain\ntick 9000\ndrain",
          NEW("x", "10.0.0.0") "nobody\nx assigned quiet\n"
          "x assigned pool=b True IPAllocated: Assigned IP [\"10.0.0.0\"] from pool \"b\".\nnobody\n" },
        { "one requested IP becomes available while the other waits for a pool: the Service moves to the requested IP",
          "orphans 3000\npool a 10.0.0.0/32 fd00::1/128\nsvc x 46 require\nplan x\nsvc x 46 require ip=10.1.0.0,fd00::1\nplan x\n"
          "pool a 10.0.0.0/32 10.1.0.0/32\ndrain\ntick 3000\ndrain",
          "x assigned [10.0.0.0 fd00::1] pool=a True IPAllocated: Assigned IP [\"10.0.0.0\" \"fd00::1\"] from pool \"a\"."
          " N:IPAllocated: Assigned IP [\"10.0.0.0\" \"fd00::1\"].\n"
          "x degraded(notCovered) False AllocationFailed: keeps IP [\"10.0.0.0\" \"fd00::1\"], but 10.1.0.0 is in no pool, the nearest is pool \"a\"."
          " W:AllocationFailed: Failed to allocate IP for \"d/x\": 10.1.0.0 is in no pool, the nearest is pool \"a\".\n"
          "x assigned [10.1.0.0 fd00::1] True IPAllocated: Assigned IP [\"10.1.0.0\" \"fd00::1\"] from pool \"a\"."
          " N:IPAllocated: Assigned IP [\"10.1.0.0\" \"fd00::1\"].\n"
          "x degraded(notCovered) [10.1.0.0] False AllocationFailed: keeps IP [\"10.1.0.0\"], but fd00::1 is in no pool."
          " N:ClearAssignment: current IP for \"d/x\" not allowed by config, will attempt for new IP assignment: fd00::1 is in no pool."
          " W:AllocationFailed: Failed to allocate IP for \"d/x\": fd00::1 is in no pool.\n" },
        { "while others wait for a replaced pool, a Service that must move moves at once, and a new Service waits",
          "orphans 3000\npool a 10.0.0.0/32\npool b 10.1.0.0/32\nsvc x\nsvc y\nplan x y\nnopool a\npool b 10.1.0.0/32 ns=team\npool c 10.2.0.0/32\n"
          "drain\npool d 10.3.0.0/32\nsvc n\nplan n\npool a 10.0.0.0/32\ndrain",
          NEW("x", "10.0.0.0")
          "y assigned [10.1.0.0] pool=b True IPAllocated: Assigned IP [\"10.1.0.0\"] from pool \"b\"." EVENT("10.1.0.0") "\n"
          "y assigned [10.2.0.0] pool=c True IPAllocated: Assigned IP [\"10.2.0.0\"] from pool \"c\"."
          " N:ClearAssignment: current IP for \"d/y\" not allowed by config, will attempt for new IP assignment: 10.1.0.0 is in pool \"b\", which does not "
          "allow the namespace." EVENT("10.2.0.0") "\n" "n pending(full) False AllocationFailed: no available IPs: " DEFERRED_MESSAGE " W:AllocationFailed: Failed to allocate IP for \"d/n\": no available IPs: " DEFERRED_MESSAGE "\n"
          "x assigned quiet\nn assigned [10.3.0.0] pool=d True IPAllocated: Assigned IP [\"10.3.0.0\"] from pool \"d\"." EVENT("10.3.0.0") "\n" },
        { "a Service that waits to share the IP of a deleted pool gets no further event during the grace period",
          "orphans 3000\npool a 10.0.0.0/32\nsvc x key=k ports=80\nplan x\nnopool a\npool b 10.1.0.0/30\nsvc n key=k ports=81\nsvc m key=j\nplan n m\ndrain\n"
          "tick 3000\ndrain",
          NEW("x", "10.0.0.0") "n pending(withheld) False AllocationFailed: no available IPs: pool \"b\" has no free IPv4 address, the rest is reserved."
          " W:AllocationFailed: Failed to allocate IP for \"d/n\": no available IPs: pool \"b\" has no free IPv4 address, the rest is reserved.\n"
          "m assigned [10.1.0.0] pool=b True IPAllocated: Assigned IP [\"10.1.0.0\"] from pool \"b\"." EVENT("10.1.0.0") "\nnobody\n"
          "x assigned [10.1.0.1] pool=b True IPAllocated: Assigned IP [\"10.1.0.1\"] from pool \"b\"."
          " N:ClearAssignment: current IP for \"d/x\" not allowed by config, will attempt for new IP assignment: 10.0.0.0 is in no pool, the nearest is pool \"b\"." EVENT("10.1.0.1") "\n"
          "n assigned [10.1.0.1] pool=b True IPAllocated: Assigned IP [\"10.1.0.1\"] from pool \"b\"." EVENT("10.1.0.1") "\n" },
        { "a restart while a pool is replaced: an annotated Service waits for the pool, and one without the annotation is not written",
          "orphans 3000\npool a 10.0.0.0/31\nsvc x\nsvc y\nplan x y\nnopool a\nwipe y\nstatus y [{'ip':'10.0.0.1'}]\nrestart\ntick 2000\npool a 10.0.0.0/31\ndrain\n"
          "nopool a\nrestart\ntick 3000\ndrain",
          NEW("x", "10.0.0.0") NEW("y", "10.0.0.1")
          "restart quiet\nx assigned quiet\ny assigned pool=a " ASSIGNED("10.0.0.1") "\nrestart quiet\n"
          "x pending(noPool) [] pool=- " NO_POOL("x") "\n"
          "y pending(noPool) [] pool=- " NO_POOL("y") "\n" },
        { "a new Service gets its IP, annotation and condition in one write, and one event",
          "logs\npool a 10.4.11.0_-_10.4.15.254\nsvc x\nplan x x\npools",
          "x assigned [10.4.11.0] pool=a " ASSIGNED("10.4.11.0") EVENT("10.4.11.0") " info<ipAllocated||10.4.11.0|a|>\n"
          "x assigned quiet\na 1/1278\n" },
        { "a full pool gives one event and a condition; a released IP goes to the oldest pending Service",
          "pool a 10.0.0.0/32\nsvc x age=1\nsvc y age=3\nsvc z age=2\nplan x y z\nplan y z\nnosvc x\nplan x\ndrain\nplan y",
          NEW("x", "10.0.0.0")
          "y pending(full) False AllocationFailed: no available IPs: pool \"a\" has no free IPv4 address."
          " W:AllocationFailed: Failed to allocate IP for \"d/y\": no available IPs: pool \"a\" has no free IPv4 address.\n"
          "z pending(full) False AllocationFailed: no available IPs: pool \"a\" has no free IPv4 address."
          " W:AllocationFailed: Failed to allocate IP for \"d/z\": no available IPs: pool \"a\" has no free IPv4 address.\n"
          "y pending(full) quiet\nz pending(full) quiet\nx other quiet\n" NEW("z", "10.0.0.0") "y pending(full) quiet\n" },
        { "deleting a Service releases its IP at once; an unknown Service is ignored",
          "logs\npool a 10.0.0.0/31\nsvc x\nplan x\nnosvc x\nplan x x\npools",
          "x assigned [10.0.0.0] pool=a " ASSIGNED("10.0.0.0") EVENT("10.0.0.0") " info<ipAllocated||10.0.0.0|a|>\n"
          "x other info<serviceDeleted||10.0.0.0|a|> quiet\nx other quiet\na 0/2\n" },
        { "a Service that is no longer a LoadBalancer loses its IP, annotation and condition",
          "logs\npool a 10.0.0.0/31\nsvc x\nplan x\nsvc x type=ClusterIP\nplan x x\npools\nsvc x\nplan x",
          "x assigned [10.0.0.0] pool=a " ASSIGNED("10.0.0.0") EVENT("10.0.0.0") " info<ipAllocated||10.0.0.0|a|>\n"
          "x other [] pool=- -condition info<clearAssignment|notLoadBalancer|||>\nx other quiet\na 0/2\n"
          "x assigned [10.0.0.0] pool=a " ASSIGNED("10.0.0.0") EVENT("10.0.0.0") " info<ipAllocated||10.0.0.0|a|>\n" },
        { "a copied pool annotation is removed from any Service",
          "pool a 10.0.0.0/31\nsvc x type=NodePort note=metallb.io/ip-allocated-from-pool:zz\nplan x",
          "x other pool=-\n" },
        { "a Service of another class is never written and its IP is reserved, also after it changed its class",
          "pool a 10.0.0.0/31\nsvc x class=y\nstatus x [{'ip':'10.0.0.0'}]\nplan x\npools\nclass x\nsvc x class=x\nplan x\nsvc x class=z\nplan x\npools\n"
          "svc y\nplan y\nsvc y type=ClusterIP\nplan y",
          "x other quiet\na 0/1-1\nx assigned pool=a " ASSIGNED("10.0.0.0") "\nx other quiet\na 0/1-1\ny other quiet\ny other quiet\n" },
        { "a request for the IP of another class's Service names that Service, also after a restart, and succeeds later",
          "pool a 10.0.0.0/32\nsvc x class=z\nstatus x [{'ip':'10.0.0.0'},{'ip':'10.0.0.9'}]\nplan x\nsvc y ip=10.0.0.0\nplan y\nrestart\npools\nnosvc x\nplan x\ndrain",
          "x other quiet\ny pending(withheld) False AllocationFailed: 10.0.0.0 is still in the status of Service d/x."
          " W:AllocationFailed: Failed to allocate IP for \"d/y\": 10.0.0.0 is still in the status of Service d/x.\n"
          "restart quiet\na 0/0-1\nx other quiet\n" NEW("y", "10.0.0.0") },
        { "with --lb-class, a type change drops the class, releases the IP and clears the status",
          "class x\npool a 10.0.0.0/31\nsvc x class=x\nplan x\nsvc x type=ClusterIP\nplan x\npools",
          NEW("x", "10.0.0.0") "x other [] pool=- -condition\na 0/2\n" },
        { "without a pool, the status is cleared, with one event and a condition",
          "logs\nsvc x\nplan x x\npool a 10.0.0.0/31\ndrain\nnopool a\ndrain\npool a 10.0.0.0/31\ndrain",
          "x pending(noPool) " NO_POOL("x") " error<allocationFailed allocateIPs|AllocationFailed|||there is no address pool>\n"
          "x pending(noPool) quiet\n"
          "x assigned [10.0.0.0] pool=a " ASSIGNED("10.0.0.0") EVENT("10.0.0.0") " info<ipAllocated||10.0.0.0|a|>\n"
          "x pending(noPool) [] pool=- " NO_POOL("x") " info<clearAssignment|noConfig|||>"
          " error<allocationFailed allocateIPs|AllocationFailed|||there is no address pool>\n"
          "x assigned [10.0.0.0] pool=a " ASSIGNED("10.0.0.0") EVENT("10.0.0.0") " info<ipAllocated||10.0.0.0|a|>\n" },
        { "without cluster IPs, the status is cleared without an event",
          "logs\npool a 10.0.0.0/31\nsvc x\nplan x\nsvc x 0\nplan x x\nsvc x\nplan x",
          "x assigned [10.0.0.0] pool=a " ASSIGNED("10.0.0.0") EVENT("10.0.0.0") " info<ipAllocated||10.0.0.0|a|>\n"
          "x pending(invalid) [] pool=- False NoClusterIPs: the Service has no cluster IP."
          " info<clearAssignment|noClusterIPs|||> error<allocationFailed allocateIPs|NoClusterIPs|||the Service has no cluster IP>\n"
          "x pending(invalid) quiet\n"
          "x assigned [10.0.0.0] pool=a " ASSIGNED("10.0.0.0") EVENT("10.0.0.0") " info<ipAllocated||10.0.0.0|a|>\n" },
        { "RequireDualStack with one cluster IP",
          "pool a 10.0.0.0/31\nsvc x\nplan x\nsvc x 4 require\nplan x x",
          NEW("x", "10.0.0.0")
          "x pending(invalid) [] pool=- False NotEnoughClusterIPs: ipFamilyPolicy RequireDualStack needs two cluster IPs, the Service has one."
          " W:NotEnoughClusterIPs: Service requires dual stack but not enough clusterips: ipFamilyPolicy RequireDualStack needs two cluster IPs, the Service has one.\n"
          "x pending(invalid) quiet\n" },
        { "a Service whose cluster IPs have no valid family keeps its IP",
          "pool a 10.0.0.0/31\nsvc x\nplan x\nsvc x none\nplan x x\nrestart\npools\nsvc x\nplan x\nsvc y none\nplan y",
          NEW("x", "10.0.0.0")
          "x degraded(invalid) False noclusterIPsIPFamily: keeps IP [\"10.0.0.0\"], but cluster IP \"None\" is not an IP address."
          " W:noclusterIPsIPFamily: Failed to retrieve ClusterIPs IPFamily for \"d/x\": cluster IP \"None\" is not an IP address.\n"
          "x degraded(invalid) quiet\nrestart quiet\na 1/1\nx assigned " ASSIGNED("10.0.0.0") "\n"
          "y pending(invalid) False AllocationFailed: cluster IP \"None\" is not an IP address."
          " W:AllocationFailed: Failed to allocate IP for \"d/y\": cluster IP \"None\" is not an IP address.\n" },
        { "a status without a valid family is reported, and its usable IP is kept",
          "pool a 10.0.0.0/29\nsvc x\nstatus x [{'ip':'10.0.0.3'},{'ip':'10.0.0.4'}]\nplan x x\nsvc y\nstatus y [{'ip':'junk'}]\nplan y",
          "x assigned [10.0.0.3] pool=a " ASSIGNED("10.0.0.3")
          " W:nolbIPsIPFamily: Failed to retrieve LBIPs IPFamily for \"d/x\": the addresses in status are not one of each family.\nx assigned quiet\n"
          "y assigned [10.0.0.0] pool=a " ASSIGNED("10.0.0.0")
          TAKEOVER_EVENT("d/y", "junk") EVENT("10.0.0.0") "\n" },
        { "an invalid request, on an assigned Service and on a pending one",
          "pool a 10.0.0.0/31\nsvc x\nsvc y ip=foo\nplan x y\nsvc x ip=foo\nplan x x\nsvc x\nplan x",
          NEW("x", "10.0.0.0")
          "y pending(invalid) False AllocationFailed: requested address \"foo\" is not an IP address."
          " W:AllocationFailed: Failed to allocate IP for \"d/y\": requested address \"foo\" is not an IP address.\n"
          "x degraded(invalid) False LoadBalancerFailed: keeps IP [\"10.0.0.0\"], but requested address \"foo\" is not an IP address."
          " W:LoadBalancerFailed: invalid requested loadbalancer IPs: requested address \"foo\" is not an IP address.\n"
          "x degraded(invalid) quiet\nx assigned " ASSIGNED("10.0.0.0") "\n" },
        { "users' text is escaped in messages",
          "pool a 10.0.0.0/31\nsvc x ip=\xc3\xa4\\n\\u0007\nplan x x",
          "x pending(invalid) False AllocationFailed: requested address \"?\?\?\?\" is not an IP address."
          " W:AllocationFailed: Failed to allocate IP for \"d/x\": requested address \"?\?\?\?\" is not an IP address.\n"
          "x pending(invalid) quiet\n" },
        { "a request for another IP, first a free one and then an assigned one",
          "logs\npool a 10.0.0.0/29\nsvc x\nsvc y\nplan x y\nsvc x ip=10.0.0.5\nplan x\nsvc x ip=10.0.0.1\nplan x x\nnosvc y\nplan y\ndrain",
          "x assigned [10.0.0.0] pool=a " ASSIGNED("10.0.0.0") EVENT("10.0.0.0") " info<ipAllocated||10.0.0.0|a|>\n"
          "y assigned [10.0.0.1] pool=a " ASSIGNED("10.0.0.1") EVENT("10.0.0.1") " info<ipAllocated||10.0.0.1|a|>\n"
          "x assigned [10.0.0.5] " ASSIGNED("10.0.0.5") EVENT("10.0.0.5")
          " info<clearAssignment|differentIPRequested|10.0.0.5|a|> info<ipAllocated||10.0.0.5|a|>\n"
          "x degraded(conflict) False AllocationFailed: keeps IP [\"10.0.0.5\"], but 10.0.0.1 is used by Service d/y without a common sharing key."
          " W:AllocationFailed: Failed to allocate IP for \"d/x\": 10.0.0.1 is used by Service d/y without a common sharing key."
          " error<allocationFailed allocateIPs|AllocationFailed|10.0.0.5|a|10.0.0.1 is used by Service d/y without a common sharing key>\n"
          "x degraded(conflict) quiet\ny other info<serviceDeleted||10.0.0.1|a|> quiet\n"
          "x assigned [10.0.0.1] " ASSIGNED("10.0.0.1") EVENT("10.0.0.1")
          " info<clearAssignment|differentIPRequested|10.0.0.1|a|> info<ipAllocated||10.0.0.1|a|>\n" },
        { "two Services request each other's IP: the younger releases its IP first, with an event",
          "logs\npool a 10.0.0.0/31\nsvc x age=2\nsvc y age=1\nplan x y\nsvc x age=2 ip=10.0.0.1\nplan x\nsvc y age=1 ip=10.0.0.0\nplan y\ndrain\nplan x y",
          "x assigned [10.0.0.0] pool=a True IPAllocated: Assigned IP [\"10.0.0.0\"] from pool \"a\". N:IPAllocated: Assigned IP [\"10.0.0.0\"]. info<ipAllocated||10.0.0.0|a|>\n"
          "y assigned [10.0.0.1] pool=a True IPAllocated: Assigned IP [\"10.0.0.1\"] from pool \"a\". N:IPAllocated: Assigned IP [\"10.0.0.1\"]. info<ipAllocated||10.0.0.1|a|>\n"
          "x degraded(conflict) False AllocationFailed: keeps IP [\"10.0.0.0\"], but 10.0.0.1 is used by Service d/y without a common sharing key. W:AllocationFailed: Failed to allocate IP for \"d/x\": 10.0.0.1 is used by Service d/y without a common sharing key. error<allocationFailed allocateIPs|AllocationFailed|10.0.0.0|a|10.0.0.1 is used by Service d/y without a common sharing key>\n"
          "y assigned [10.0.0.0] True IPAllocated: Assigned IP [\"10.0.0.0\"] from pool \"a\". N:IPAllocated: Assigned IP [\"10.0.0.0\"]. info<clearAssignment|differentIPRequested|10.0.0.0|a|> info<ipAllocated||10.0.0.0|a|>\n"
          "x pending(conflict) [] pool=- False ExchangingAddresses: Swapping IPs with other Services: releasing [\"10.0.0.0\"] before assigning [\"10.0.0.1\"]. N:ExchangingAddresses: Swapping IPs with other Services: releasing [\"10.0.0.0\"] before assigning [\"10.0.0.1\"]. info<clearAssignment|exchangingIPs|||>\n"
          "x assigned [10.0.0.1] pool=a True IPAllocated: Assigned IP [\"10.0.0.1\"] from pool \"a\". N:IPAllocated: Assigned IP [\"10.0.0.1\"]. info<ipAllocated||10.0.0.1|a|>\n"
          "x assigned quiet\ny assigned quiet\n" },
        { "a move to another IP wakes the Service that waits for the old IP",
          "pool a 10.0.0.0/31\nsvc x\nsvc y ip=10.0.0.0\nplan x\nplan y\nsvc x ip=10.0.0.1\nplan x\ndrain",
          NEW("x", "10.0.0.0")
          "y pending(conflict) False AllocationFailed: 10.0.0.0 is used by Service d/x without a common sharing key."
          " W:AllocationFailed: Failed to allocate IP for \"d/y\": 10.0.0.0 is used by Service d/x without a common sharing key.\n"
          "x assigned [10.0.0.1] " ASSIGNED("10.0.0.1") EVENT("10.0.0.1") "\n" NEW("y", "10.0.0.0") },
        { "the message follows the state of one requested IP while the other is in no pool",
          "pool a 10.0.0.0/32\nsvc x\nplan x\nsvc z 46 ip=10.0.0.0,fd00::1\nplan z\nnosvc x\nsvc y\nplan x y\ndrain\nnosvc y\nplan y\ndrain",
          NEW("x", "10.0.0.0")
          "z pending(conflict) " IPV6_UNCOVERED("10.0.0.0 is used by Service d/x without a common sharing key; ") "\nx other quiet\n" NEW("y", "10.0.0.0")
          "z pending(conflict) " IPV6_UNCOVERED("10.0.0.0 is used by Service d/y without a common sharing key; ") "\ny other quiet\n"
          "z pending(notCovered) " IPV6_UNCOVERED("") "\n" },
        { "a request for a full or unknown pool changes nothing, and neither does removing the request",
          "pool a 10.0.0.0/31\npool b 10.1.0.0/32\nsvc x\nsvc y pool=b\nplan x y\nsvc x pool=b\nplan x\nsvc x pool=nope\nplan x\nsvc x\nplan x\n"
          "svc x pool=b\nplan x\nsvc y pool=a\nplan y\ndrain\nsvc x\nplan x",
          NEW("x", "10.0.0.0")
          "y assigned [10.1.0.0] pool=b True IPAllocated: Assigned IP [\"10.1.0.0\"] from pool \"b\"." EVENT("10.1.0.0") "\n"
          "x degraded(full) False AllocationFailed: keeps IP [\"10.0.0.0\"], but no available IPs: pool \"b\" has no free IPv4 address."
          " W:AllocationFailed: Failed to allocate IP for \"d/x\": no available IPs: pool \"b\" has no free IPv4 address.\n"
          "x degraded(noPool) False AllocationFailed: keeps IP [\"10.0.0.0\"], but pool \"nope\" does not exist."
          " W:AllocationFailed: Failed to allocate IP for \"d/x\": pool \"nope\" does not exist.\n"
          "x assigned " ASSIGNED("10.0.0.0") "\n"
          "x degraded(full) False AllocationFailed: keeps IP [\"10.0.0.0\"], but no available IPs: pool \"b\" has no free IPv4 address."
          " W:AllocationFailed: Failed to allocate IP for \"d/x\": no available IPs: pool \"b\" has no free IPv4 address.\n"
          "y assigned [10.0.0.1] pool=a " ASSIGNED("10.0.0.1") EVENT("10.0.0.1") "\n"
          "x assigned [10.1.0.0] pool=b True IPAllocated: Assigned IP [\"10.1.0.0\"] from pool \"b\"." EVENT("10.1.0.0") "\n"
          "x assigned quiet\n" },
        { "a reserved IP and a missing family each have their own message",
          "pool a 10.0.0.0/29 reserve=10.0.0.1\nsvc x ip=10.0.0.1\nsvc z 6\nsvc s 46\nplan x z s",
          "x pending(withheld) False AllocationFailed: 10.0.0.1 is reserved in pool \"a\"."
          " W:AllocationFailed: Failed to allocate IP for \"d/x\": 10.0.0.1 is reserved in pool \"a\".\n"
          "z pending(noFamily) False AllocationFailed: no available IPs: pool \"a\" has no IPv6 range."
          " W:AllocationFailed: Failed to allocate IP for \"d/z\": no available IPs: pool \"a\" has no IPv6 range.\n"
          "s pending(invalid) False AllocationFailed: no available IPs: the Service has cluster IPs of both families, but ipFamilyPolicy is SingleStack."
          " W:AllocationFailed: Failed to allocate IP for \"d/s\": no available IPs: the Service has cluster IPs of both families, but ipFamilyPolicy is SingleStack.\n" },
        { "a request for a node's IP is met, with one warning",
          "pool a 10.0.0.0/29\nnodes 10.0.0.5\nsvc x ip=10.0.0.5\nplan x x\nrestart",
          "x assigned [10.0.0.5] pool=a " ASSIGNED("10.0.0.5") EVENT("10.0.0.5") NODE_IP_EVENT("10.0.0.5") "\nx assigned quiet\nrestart quiet\n" },
        { "a requested node IP that is already in the status is claimed without an annotation",
          "pool a 10.0.0.0/29\nnodes 10.0.0.5\nsvc x ip=10.0.0.5\nstatus x [{'ip':'10.0.0.5'}]\nrestart",
          "restart\nx assigned pool=a " ASSIGNED("10.0.0.5") "\n" },
        { "the upgrade does not move a Service to the node's IP that 1.0.0 refused, but a repeated request does",
          "pool a 10.0.0.0/29\nnodes 10.0.0.5\nsvc x\nplan x\nsvc x ip=10.0.0.5\n" KEEPS_FIRST_IP "10.0.0.5 belongs to a node\nrestart\n"
          "nodes 10.0.0.5 10.0.0.6\ndrain\nsvc x\nplan x\nsvc x ip=10.0.0.5\nplan x",
          NEW("x", "10.0.0.0") "restart quiet\nnobody\nx assigned " ASSIGNED("10.0.0.0") "\n"
          "x assigned [10.0.0.5] " ASSIGNED("10.0.0.5") EVENT("10.0.0.5") NODE_IP_EVENT("10.0.0.5") "\n" },
        { "the upgrade does not give a pending Service the node's IP that 1.0.0 refused",
          "pool a 10.0.0.0/29\nnodes 10.0.0.5\nsvc x ip=10.0.0.5\nrefused x 10.0.0.5 belongs to a node\nrestart", "restart quiet\n" },
        { "the refusal of 1.0.0 ends when the node gives up the IP",
          "pool a 10.0.0.0/29\nnodes 10.0.0.5\nsvc x\nplan x\nsvc x ip=10.0.0.5\n" KEEPS_FIRST_IP "10.0.0.5 belongs to a node\nrestart\nnodes\ndrain",
          NEW("x", "10.0.0.0") "restart quiet\nx assigned [10.0.0.5] " ASSIGNED("10.0.0.5") EVENT("10.0.0.5") "\n" },
        { "the requested IPs must match the families of the Service",
          "pool a 10.0.0.0/31 fd00::/127\nsvc x 46 prefer ip=10.0.0.1\nplan x x",
          "x pending(invalid) False AllocationFailed: the request is for an IPv4 address, but the Service is dual-stack."
          " W:AllocationFailed: Failed to allocate IP for \"d/x\": the request is for an IPv4 address, but the Service is dual-stack.\n"
          "x pending(invalid) quiet\n" },
        /* Statuses that other clients have modified. */
        { "the API server's default ipMode causes no write; host names and ports stay as long as the IP does",
          "pool a 10.0.0.0/29\nsvc x\nstatus x [{'ip':'10.0.0.3','ipMode':'VIP','hostname':'h.example','ports':[{'port':80,'protocol':'TCP'}]},{'hostname':'only.example'}]\n"
          "plan x x\nsvc x ip=10.0.0.4\nplan x x",
          "x assigned pool=a " ASSIGNED("10.0.0.3") "\nx assigned quiet\n"
          "x assigned [10.0.0.4] " ASSIGNED("10.0.0.4") EVENT("10.0.0.4") "\nx assigned quiet\n" },
        { "host names are removed together with another load balancer's IP, but kept beside an assigned IP",
          "pool a 10.0.0.0/29\nsvc x\nstatus x [{'ip':'192.0.2.1'},{'hostname':'old.example'}]\nrestart\n"
          "status x [{'ip':'10.0.0.0'},{'hostname':'new.example'}]\nplan x\nrestart\nsvc y\nstatus y [{'hostname':'old.example'}]\nplan y",
          "restart\nx assigned [10.0.0.0] pool=a " ASSIGNED("10.0.0.0")
          TAKEOVER_EVENT("d/x", "192.0.2.1, old.example") EVENT("10.0.0.0") "\nx assigned quiet\nrestart quiet\n"
          "y assigned [10.0.0.1] pool=a " ASSIGNED("10.0.0.1") TAKEOVER_EVENT("d/y", "old.example") EVENT("10.0.0.1") "\n" },
        { "when one IP of a pair is released, the other entry loses its fields",
          "pool a 10.0.0.0/29 fd00::/125\nsvc x 46 require\nstatus x [{'ip':'10.0.0.3','hostname':'h.example'},{'ip':'fd00::3'}]\nplan x\nsvc x 4\nplan x",
          "x assigned pool=a True IPAllocated: Assigned IP [\"10.0.0.3\" \"fd00::3\"] from pool \"a\".\n"
          "x assigned [10.0.0.3] " ASSIGNED("10.0.0.3") "\n" },
        { "a cleared status is restored with the same IP and without a second event",
          "pool a 10.0.0.0/29\nsvc x\nsvc y\nplan x y\nnosvc x\nplan x\nwipe y\nplan y y",
          NEW("x", "10.0.0.0") NEW("y", "10.0.0.1") "x other quiet\ny assigned [10.0.0.1] pool=a " ASSIGNED("10.0.0.1") "\ny assigned quiet\n" },
        { "a stale cache changes nothing and repeats nothing",
          "pool a 10.0.0.0/29\nsvc x\nsvc y\nplan x\nstale\nplan y y\nnosvc x\nplan x\nplan y\nfresh\nplan y y",
          NEW("x", "10.0.0.0") NEW("y", "10.0.0.1") "y assigned [10.0.0.1] pool=a " ASSIGNED("10.0.0.1") "\nx other quiet\n"
          "y assigned [10.0.0.1] pool=a " ASSIGNED("10.0.0.1") "\ny assigned [10.0.0.1] pool=a " ASSIGNED("10.0.0.1") "\ny assigned quiet\n" },
        { "an IP that another client writes is replaced by the assigned IP",
          "pool a 10.0.0.0/29\nsvc x\nplan x\nstatus x [{'ip':'192.0.2.1'}]\nplan x x",
          NEW("x", "10.0.0.0") "x assigned [10.0.0.0]\nx assigned quiet\n" },
        { "at startup, another load balancer's IP is replaced, with a warning",
          "pool a 10.0.0.0/29\nsvc x\nstatus x [{'ip':'192.0.2.1'}]\nrestart",
          "restart\nx assigned [10.0.0.0] pool=a " ASSIGNED("10.0.0.0") TAKEOVER_EVENT("d/x", "192.0.2.1") EVENT("10.0.0.0") "\n" },
        { "the warning names the other load balancer if it can be identified",
          "pool a 10.0.0.0/29\nnodes 192.0.2.1 192.0.2.2\nsvc x\nstatus x [{'ip':'192.0.2.1'},{'ip':'192.0.2.2'}]\n"
          "svc y label=implementation:kube-vip\nstatus y [{'ip':'192.0.2.2'}]\nsvc z\nstatus z [{'ip':'192.0.2.1'},{'hostname':'lb.example'}]\nplan x y z",
          "x assigned [10.0.0.0] pool=a " ASSIGNED("10.0.0.0")
          TAKEOVER_EVENT_BY("d/x", "192.0.2.1, 192.0.2.2", "another client, probably k3s ServiceLB, which writes node IPs") EVENT("10.0.0.0") "\n"
          "y assigned [10.0.0.1] pool=a " ASSIGNED("10.0.0.1") TAKEOVER_EVENT_BY("d/y", "192.0.2.2", "kube-vip") EVENT("10.0.0.1") "\n"
          "z assigned [10.0.0.2] pool=a " ASSIGNED("10.0.0.2") TAKEOVER_EVENT("d/z", "192.0.2.1, lb.example") EVENT("10.0.0.2") "\n" },
        { "a node's IP that another client wrote is not claimed, even if it is in a pool, unless the annotation names that pool",
          "pool a 10.0.0.0/29\nnodes 10.0.0.2 10.0.0.3\nsvc x\nstatus x [{'ip':'10.0.0.2'},{'ip':'10.0.0.3'}]\nsvc y key=k\nstatus y [{'ip':'10.0.0.3'}]\n"
          "svc z note=metallb.universe.tf/ip-allocated-from-pool:a\nstatus z [{'ip':'10.0.0.2'}]\nplan x y z\n"
          "pool a 10.0.0.0/29 noauto\nsvc w\nstatus w [{'ip':'10.0.0.3'}]\nplan w",
          "x assigned [10.0.0.0] pool=a " ASSIGNED("10.0.0.0")
          TAKEOVER_EVENT_BY("d/x", "10.0.0.2, 10.0.0.3", "another client, probably k3s ServiceLB, which writes node IPs") EVENT("10.0.0.0") "\n"
          "y assigned [10.0.0.1] pool=a " ASSIGNED("10.0.0.1")
          " N:ClearAssignment: current IP for \"d/y\" not allowed by config, will attempt for new IP assignment: 10.0.0.3 belongs to a node." EVENT("10.0.0.1") "\n"
          "z assigned pool=a " ASSIGNED("10.0.0.2") "\nw left quiet\n" },
        { "after a restart, a node's IP is claimed only if the condition names it",
          "pool a 10.0.0.0/29\nsvc x\nsvc y ip=10.0.0.3\nplan x y\nnodes 10.0.0.2 10.0.0.3\nstatus x [{'ip':'10.0.0.2'}]\nrestart",
          NEW("x", "10.0.0.0") NEW("y", "10.0.0.3") "restart\nx assigned [10.0.0.0]" EVENT("10.0.0.0") "\n" },
        { "a node's IP that the condition names is claimed after a restart, although the annotation was dropped",
          "pool a 10.0.0.0/29\nsvc x\nsvc y ip=10.0.0.3\nplan x y\nnodes 10.0.0.0 10.0.0.3\nsvc x lbip=10.1.1.1\nplan x\nreplace x\nreplace y\nrestart",
          NEW("x", "10.0.0.0") NEW("y", "10.0.0.3")
          "x degraded(notCovered) False AllocationFailed: keeps IP [\"10.0.0.0\"], but 10.1.1.1 is in no pool, the nearest is pool \"a\"."
          " W:AllocationFailed: Failed to allocate IP for \"d/x\": 10.1.1.1 is in no pool, the nearest is pool \"a\".\n"
          "restart\ny assigned pool=a\nx degraded(notCovered) pool=a\n" },
        { "a node's IP that MetalLB assigned to a pending Service stays, because the annotation names its pool",
          "pool a 10.0.0.0/32\nnodes 10.0.0.0\nsvc x\nplan x\nsvc x note=metallb.universe.tf/ip-allocated-from-pool:a\nstatus x [{'ip':'10.0.0.0'}]\nrestart",
          "x pending(withheld) False AllocationFailed: " FULL_BY_NODE ". W:AllocationFailed: Failed to allocate IP for \"d/x\": " FULL_BY_NODE ".\n"
          "restart\nx assigned pool=a " ASSIGNED("10.0.0.0") "\n" },
        { "another load balancer's IP is left in place until a pool can serve the Service",
          "pool a 10.0.0.0/31 noauto\nsvc x\nplan x\nstatus x [{'ip':'192.0.2.1'},{'ip':'192.0.2.2'}]\nplan x x\nrestart\nnopool a\ndrain\n"
          "svc x none\nplan x\nsvc x\nplan x\npool a 10.0.0.0/31\ndrain",
          "x pending(notAuto) False AllocationFailed: no available IPs: pool \"a\" assigns addresses only on request (autoAssign is false)."
          " W:AllocationFailed: Failed to allocate IP for \"d/x\": no available IPs: pool \"a\" assigns addresses only on request (autoAssign is false).\n"
          "x left -condition\nx left quiet\nrestart quiet\nx left quiet\nx left quiet\nx left quiet\n"
          "x assigned [10.0.0.0] pool=a " ASSIGNED("10.0.0.0") TAKEOVER_EVENT("d/x", "192.0.2.1, 192.0.2.2") EVENT("10.0.0.0") "\n" },
        { "a Service with another load balancer's IP waits behind younger Services without an IP",
          "pool a 10.0.0.0/32 noauto\nsvc x age=1\nstatus x [{'ip':'192.0.2.1'}]\nsvc y age=2\nplan x y\npool a 10.0.0.0/32\ndrain\nnosvc y\nplan y\ndrain",
          "x left quiet\ny pending(notAuto) False AllocationFailed: no available IPs: pool \"a\" assigns addresses only on request (autoAssign is false)."
          " W:AllocationFailed: Failed to allocate IP for \"d/y\": no available IPs: pool \"a\" assigns addresses only on request (autoAssign is false).\n"
          NEW("y", "10.0.0.0") "x left quiet\ny other quiet\n"
          "x assigned [10.0.0.0] pool=a " ASSIGNED("10.0.0.0") TAKEOVER_EVENT("d/x", "192.0.2.1") EVENT("10.0.0.0") "\n" },
        { "a Service with another load balancer's IP is told why its requested pool cannot be used",
          "pool a 10.0.0.0/31 noauto\nsvc x pool=b\nstatus x [{'ip':'192.0.2.1'}]\nplan x",
          "x pending(noPool) [] False AllocationFailed: pool \"b\" does not exist."
          " N:ClearAssignment: current IP for \"d/x\" not allowed by config, will attempt for new IP assignment: 192.0.2.1 is in no pool, the nearest is pool \"a\"."
          " W:AllocationFailed: Failed to allocate IP for \"d/x\": pool \"b\" does not exist.\n" },
        { "a Service of this controller's class is not left to another load balancer",
          "class x\nsvc x class=x\nstatus x [{'ip':'192.0.2.1'}]\nplan x", "x pending(noPool) [] " NO_POOL("x") "\n" },
        { "one IP in two statuses: the older Service keeps it in any order, and the other gets an event",
          "pool a 10.0.0.0/29\nsvc x age=9\nsvc y age=4\nstatus x [{'ip':'10.0.0.1'}]\nstatus y [{'ip':'10.0.0.1'}]\nrestart 1\nrestart 2\nrestart 7",
          "restart\ny assigned pool=a " ASSIGNED("10.0.0.1") "\nx assigned [10.0.0.0] pool=a " ASSIGNED("10.0.0.0")
          " N:ClearAssignment: current IP for \"d/x\" not allowed by config, will attempt for new IP assignment: 10.0.0.1 is used by Service d/y without a common sharing key."
          EVENT("10.0.0.0") "\nrestart quiet\nrestart quiet\n" },
        { "a move was planned but not written: the younger Service that now has the IP keeps it",
          "pool a 10.0.0.0/29\nsvc x age=1\nsvc y age=2\nplan x\nsvc x ip=10.0.0.5\nstale\nplan x\nfresh\nplan y\nrestart",
          NEW("x", "10.0.0.0") "x assigned [10.0.0.5] " ASSIGNED("10.0.0.5") EVENT("10.0.0.5") "\n" NEW("y", "10.0.0.0")
          "restart\nx assigned [10.0.0.5] " ASSIGNED("10.0.0.5")
          " N:ClearAssignment: current IP for \"d/x\" not allowed by config, will attempt for new IP assignment: 10.0.0.0 is used by Service d/y without a common sharing key."
          EVENT("10.0.0.5") "\n" },
        { "the second IP of a pair stays if its pool is invalid at startup",
          "pool a 10.0.0.0/29\npool b fd00::/125\nsvc x 46 require\nplan x\npool b broken\nrestart\npool b fd00::/125\ndrain\nrestart",
          "x assigned [10.0.0.0 fd00::] pool=a True IPAllocated: Assigned IP [\"10.0.0.0\" \"fd00::\"] from pools \"a\" and \"b\"."
          " N:IPAllocated: Assigned IP [\"10.0.0.0\" \"fd00::\"].\nrestart quiet\nx assigned quiet\nrestart quiet\n" },
        { "the second IP also stays if its pool is invalid because its new ranges overlap another pool",
          "pool a 10.0.0.0/29\npool b fd00::/125 age=5\nsvc x 46 require\nplan x\npool c fd01::/125 age=1\npool b fd01::/126 age=5\ndrain\nrestart\n"
          "svc y 46 require\nstatus y [{'ip':'10.0.0.5'},{'ip':'fd09::'}]\nplan y",
          "x assigned [10.0.0.0 fd00::] pool=a True IPAllocated: Assigned IP [\"10.0.0.0\" \"fd00::\"] from pools \"a\" and \"b\". N:IPAllocated: Assigned IP [\"10.0.0.0\" \"fd00::\"].\n"
          "x assigned quiet\nrestart quiet\n"
          "y assigned [10.0.0.5 fd01::] pool=a True IPAllocated: Assigned IP [\"10.0.0.5\" \"fd01::\"] from pools \"a\" and \"c\". N:ClearAssignment: current IP for \"d/y\" not allowed by config, will attempt for new IP assignment: fd09:: is in no pool, the nearest is pool \"c\". N:IPAllocated: Assigned IP [\"10.0.0.5\" \"fd01::\"].\n" },
        { "a pending Service stops waiting when its request becomes invalid",
          "pool a 10.0.0.0/32\nsvc x\nplan x\nsvc y\nplan y\nsvc y ip=nonsense\nplan y\nnosvc x\nplan x\ndrain",
          NEW("x", "10.0.0.0") "y pending(full) False AllocationFailed: no available IPs: pool \"a\" has no free IPv4 address."
          " W:AllocationFailed: Failed to allocate IP for \"d/y\": no available IPs: pool \"a\" has no free IPv4 address.\n"
          "y pending(invalid) False AllocationFailed: requested address \"nonsense\" is not an IP address."
          " W:AllocationFailed: Failed to allocate IP for \"d/y\": requested address \"nonsense\" is not an IP address.\n"
          "x other quiet\nnobody\n" },
        { "if two invalid pools contain an IP at startup, the annotation selects the pool",
          "pool b 10.0.0.0/29\nsvc x\nplan x\nnopool b\npool a 10.0.0.0/28 broken\npool b broken\nrestart",
          "x assigned [10.0.0.0] pool=b True IPAllocated: Assigned IP [\"10.0.0.0\"] from pool \"b\"." EVENT("10.0.0.0") "\nrestart quiet\n" },
        { "a late write of the previous leader does not displace an assigned IP",
          "pool a 10.0.0.0/29\nsvc x age=9\nplan x\nsvc y age=1\nstatus y [{'ip':'10.0.0.0'}]\nplan y x",
          NEW("x", "10.0.0.0") "y assigned [10.0.0.1] pool=a " ASSIGNED("10.0.0.1")
          " N:ClearAssignment: current IP for \"d/y\" not allowed by config, will attempt for new IP assignment: 10.0.0.0 is used by Service d/x without a common sharing key."
          EVENT("10.0.0.1") "\nx assigned quiet\n" },
        { "at startup, existing IPs are claimed before any pending Service is served",
          "pool a 10.0.0.0/30\nsvc w1\nsvc w2\nsvc w3 46 prefer\nsvc h age=99\nstatus h [{'ip':'10.0.0.0'}]\nsvc p 46 prefer age=98\nstatus p [{'ip':'10.0.0.1'}]\nrestart 3",
          "restart\nh assigned pool=a " ASSIGNED("10.0.0.0") "\n"
          "p assigned pool=a True IPAllocated: Assigned IP [\"10.0.0.1\"] from pool \"a\", without the second family: pool \"a\" has no IPv6 range."
          " N:AdditionalAssignFailed: cannot assign additional IP in PreferDualStack: pool \"a\" has no IPv6 range.\n"
          "w1 assigned [10.0.0.2] pool=a " ASSIGNED("10.0.0.2") EVENT("10.0.0.2") "\n"
          "w2 assigned [10.0.0.3] pool=a " ASSIGNED("10.0.0.3") EVENT("10.0.0.3") "\n"
          "w3 pending(full) False AllocationFailed: no available IPs: pool \"a\" has no free IPv4 address; pool \"a\" has no IPv6 range."
          " W:AllocationFailed: Failed to allocate IP for \"d/w3\": no available IPs: pool \"a\" has no free IPv4 address; pool \"a\" has no IPv6 range.\n" },
        /* IP families. */
        { "PreferDualStack with one available family: one IP and one event, also after a restart",
          "pool a 10.0.0.0/30\nsvc x 46 prefer\nplan x x x\nrestart\npool a 10.0.0.0/30 fd00::/126\ndrain\nrestart",
          "x assigned [10.0.0.0] pool=a True IPAllocated: Assigned IP [\"10.0.0.0\"] from pool \"a\", without the second family: pool \"a\" has no IPv6 range."
          EVENT("10.0.0.0") " N:AdditionalAssignFailed: cannot assign additional IP in PreferDualStack: pool \"a\" has no IPv6 range.\n"
          "x assigned quiet\nx assigned quiet\nrestart quiet\n"
          "x assigned [10.0.0.0 fd00::] True IPAllocated: Assigned IP [\"10.0.0.0\" \"fd00::\"] from pool \"a\"."
          " N:IPAllocated: Assigned additional IP \"fd00::\".\nrestart quiet\n" },
        { "PreferDualStack with one IP from MetalLB gains none from another pool",
          "pool a 10.0.0.0/30\npool b fd00::/126\nsvc x 46 prefer\nstatus x [{'ip':'10.0.0.1'}]\nrestart\nrestart",
          "restart\nx assigned pool=a True IPAllocated: Assigned IP [\"10.0.0.1\"] from pool \"a\", without the second family: " NOT_FIRST_POOL "."
          " N:AdditionalAssignFailed: cannot assign additional IP in PreferDualStack: " NOT_FIRST_POOL ".\nrestart quiet\n" },
        { "PreferDualStack with IPs from two pools keeps both, and replaces one that is in no pool after a restart",
          "pool a 10.0.0.0/30\npool b fd00::/126\nsvc x 46 prefer\nplan x\nrestart\npool b fd01::/126\nrestart",
          "x assigned [10.0.0.0 fd00::] pool=a True IPAllocated: Assigned IP [\"10.0.0.0\" \"fd00::\"] from pools \"a\" and \"b\"."
          " N:IPAllocated: Assigned IP [\"10.0.0.0\" \"fd00::\"].\nrestart quiet\nrestart\n"
          "x assigned [10.0.0.0 fd01::] True IPAllocated: Assigned IP [\"10.0.0.0\" \"fd01::\"] from pools \"a\" and \"b\"."
          " N:ClearAssignment: current IP for \"d/x\" not allowed by config, will attempt for new IP assignment: fd00:: is in no pool, the nearest is pool \"b\"."
          " N:IPAllocated: Assigned IP [\"10.0.0.0\" \"fd01::\"].\n" },
        { "a pair is ordered by primary family or as requested, and is never reordered",
          "pool a 10.0.0.0/29 fd00::/125\nsvc x 64 require\nplan x x\nrestart\nsvc y 46 ip=fd00::3,10.0.0.3\nplan y y\nrestart\nsvc y 46\nplan y\nsvc y 46 ip=10.0.0.3,fd00::3\nplan y y",
          "x assigned [fd00:: 10.0.0.0] pool=a True IPAllocated: Assigned IP [\"fd00::\" \"10.0.0.0\"] from pool \"a\". N:IPAllocated: Assigned IP [\"fd00::\" \"10.0.0.0\"].\n"
          "x assigned quiet\nrestart quiet\n"
          "y assigned [fd00::3 10.0.0.3] pool=a True IPAllocated: Assigned IP [\"fd00::3\" \"10.0.0.3\"] from pool \"a\". N:IPAllocated: Assigned IP [\"fd00::3\" \"10.0.0.3\"].\n"
          "y assigned quiet\nrestart quiet\ny assigned quiet\n"
          "y assigned [10.0.0.3 fd00::3] True IPAllocated: Assigned IP [\"10.0.0.3\" \"fd00::3\"] from pool \"a\".\ny assigned quiet\n" },
        { "SingleStack to RequireDualStack and back: extended and reduced, never renumbered",
          "pool a 10.0.0.0/29 fd00::/125\nsvc o\nsvc x\nplan o x\nnosvc o\nplan o\nsvc x 46 require\nplan x\nsvc x 4\nplan x x",
          NEW("o", "10.0.0.0") NEW("x", "10.0.0.1") "o other quiet\n"
          "x assigned [10.0.0.1 fd00::] True IPAllocated: Assigned IP [\"10.0.0.1\" \"fd00::\"] from pool \"a\". N:IPAllocated: Assigned additional IP \"fd00::\".\n"
          "x assigned [10.0.0.1] " ASSIGNED("10.0.0.1") "\nx assigned quiet\n" },
        { "a dual-stack pool loses one family: the other IP stays",
          "pool a 10.0.0.0/29 fd00::/125\nsvc o\nsvc x 46 prefer\nplan o x\nnosvc o\nplan o\npool a 10.0.0.0/29\ndrain",
          NEW("o", "10.0.0.0")
          "x assigned [10.0.0.1 fd00::] pool=a True IPAllocated: Assigned IP [\"10.0.0.1\" \"fd00::\"] from pool \"a\". N:IPAllocated: Assigned IP [\"10.0.0.1\" \"fd00::\"].\n"
          "o other quiet\n"
          "x assigned [10.0.0.1] True IPAllocated: Assigned IP [\"10.0.0.1\"] from pool \"a\", without the second family: pool \"a\" has no IPv6 range."
          " N:ClearAssignment: current IP for \"d/x\" not allowed by config, will attempt for new IP assignment: fd00:: is in no pool."
          " N:AdditionalAssignFailed: cannot assign additional IP in PreferDualStack: pool \"a\" has no IPv6 range.\n" },
        { "the family of the Service changes: it gets another IP without a warning",
          "pool a 10.0.0.0/29 fd00::/125\nsvc x 6\nstatus x [{'ip':'10.0.0.1'}]\nplan x\npools",
          "x assigned [fd00::] pool=a True IPAllocated: Assigned IP [\"fd00::\"] from pool \"a\". N:IPAllocated: Assigned IP [\"fd00::\"].\na 0/8 1/7\n" },
        /* Pool changes. */
        { "a pool is deleted: the Service gets an IP from another pool, or its status is cleared",
          "pool a 10.0.0.0/31\nsvc x\nplan x\npool b 10.1.0.0/31\nnopool a\ndrain\nnopool b\ndrain",
          NEW("x", "10.0.0.0")
          "x assigned [10.1.0.0] pool=b True IPAllocated: Assigned IP [\"10.1.0.0\"] from pool \"b\"."
          " N:ClearAssignment: current IP for \"d/x\" not allowed by config, will attempt for new IP assignment: 10.0.0.0 is in no pool, the nearest is pool \"b\"." EVENT("10.1.0.0") "\n"
          "x pending(noPool) [] pool=- " NO_POOL("x") "\n" },
        { "a pool is renamed by creating the new one first: the old pool serves until it is deleted",
          "pool a 10.0.0.0/30 age=1\nsvc x\nplan x\npool b 10.0.0.0/30 age=2\ndrain\npools\nsvc y\nsvc z pool=b\nplan y z\nnopool a\ndrain\npools",
          NEW("x", "10.0.0.0") "nobody\n"
          "a 1/3; b 0/0 BAD: CIDR 10.0.0.0-10.0.0.3 overlaps with already defined CIDR 10.0.0.0-10.0.0.3 of the older pool \"a\"\n" NEW("y", "10.0.0.1") "z pending(badPool) False AllocationFailed: pool \"b\" has an invalid configuration."
          " W:AllocationFailed: Failed to allocate IP for \"d/z\": pool \"b\" has an invalid configuration.\n"
          "x assigned pool=b True IPAllocated: Assigned IP [\"10.0.0.0\"] from pool \"b\".\n"
          "y assigned pool=b True IPAllocated: Assigned IP [\"10.0.0.1\"] from pool \"b\".\n"
          "z assigned [10.0.0.2] pool=b True IPAllocated: Assigned IP [\"10.0.0.2\"] from pool \"b\"." EVENT("10.0.0.2") "\nb 3/1\n" },
        { "autoAssign=false: assigned Services keep their IPs, and new Services get none",
          "pool a 10.0.0.0/31\nsvc x\nplan x\npool a 10.0.0.0/31 noauto\ndrain\nsvc y\nplan y",
          NEW("x", "10.0.0.0") "x assigned quiet\n"
          "y pending(notAuto) False AllocationFailed: no available IPs: pool \"a\" assigns addresses only on request (autoAssign is false)."
          " W:AllocationFailed: Failed to allocate IP for \"d/y\": no available IPs: pool \"a\" assigns addresses only on request (autoAssign is false).\n" },
        { "serviceAllocation excludes the Service: it moves, or its status is cleared",
          "pool a 10.0.0.0/31\npool b 10.1.0.0/32\nsvc x\nsvc y\nplan x y\npool a 10.0.0.0/31 ns=team\ndrain",
          NEW("x", "10.0.0.0") NEW("y", "10.0.0.1")
          "x assigned [10.1.0.0] pool=b True IPAllocated: Assigned IP [\"10.1.0.0\"] from pool \"b\"."
          " N:ClearAssignment: current IP for \"d/x\" not allowed by config, will attempt for new IP assignment: 10.0.0.0 is in pool \"a\", which does not allow the namespace." EVENT("10.1.0.0") "\n"
          "y pending(full) [] pool=- False AllocationFailed: no available IPs: pool \"b\" has no free IPv4 address; pool \"a\" does not allow the namespace."
          " N:ClearAssignment: current IP for \"d/y\" not allowed by config, will attempt for new IP assignment: 10.0.0.1 is in pool \"a\", which does not allow the namespace."
          " W:AllocationFailed: Failed to allocate IP for \"d/y\": no available IPs: pool \"b\" has no free IPv4 address; pool \"a\" does not allow the namespace.\n" },
        { "an invalid pool keeps its Services, also over a restart, and assigns IPs again once it is valid",
          "pool a 10.0.0.0/31\nsvc x\nplan x\npool a 10.0.0.0/31 broken\ndrain\nrestart\nsvc y\nplan y\npools\npool a 10.0.0.0/31\ndrain",
          NEW("x", "10.0.0.0") "x assigned quiet\nrestart quiet\n"
          "y pending(badPool) False AllocationFailed: no available IPs: pool \"a\" has an invalid configuration."
          " W:AllocationFailed: Failed to allocate IP for \"d/y\": no available IPs: pool \"a\" has an invalid configuration.\n"
          "a 1/0 BAD: invalid CIDR \"10.0.0.0/99\": the prefix length must be 0 to 32\n" 
          "x assigned quiet\n" NEW("y", "10.0.0.1") },
        { "turning on avoidBuggyIPs moves a Service that has such an IP",
          "pool a 10.0.0.0/31\nsvc x\nplan x\npool a 10.0.0.0/31 buggy\ndrain",
          NEW("x", "10.0.0.0") "x assigned [10.0.0.1] " ASSIGNED("10.0.0.1")
          " N:ClearAssignment: current IP for \"d/x\" not allowed by config, will attempt for new IP assignment: 10.0.0.0 is excluded by avoidBuggyIPs of pool \"a\"." EVENT("10.0.0.1") "\n" },
        { "the labels of the namespace change",
          "ns d env:prod\nns other env:prod\npool a 10.0.0.0/31 nssel=env:prod\nsvc x\nplan x\nns d env:dev\nplan x\nns d env:prod\nplan x",
          NEW("x", "10.0.0.0")
          "x pending(notAllowed) [] pool=- False AllocationFailed: no available IPs: pool \"a\" does not allow the namespace."
          " N:ClearAssignment: current IP for \"d/x\" not allowed by config, will attempt for new IP assignment: 10.0.0.0 is in pool \"a\", which does not allow the namespace."
          " W:AllocationFailed: Failed to allocate IP for \"d/x\": no available IPs: pool \"a\" does not allow the namespace.\n" NEW("x", "10.0.0.0") },
        { "an IP from MetalLB stays in a pool whose namespace selectors match nothing",
          "ns d env:dev\npool a 10.0.0.0/31 nssel=env:prod\nsvc x pool=a\nstatus x [{'ip':'10.0.0.1'}]\nrestart\nrestart",
          "restart\nx assigned pool=a " ASSIGNED("10.0.0.1") "\nrestart quiet\n" },
        /* Sharing. */
        { "a port that is removed from a shared IP is offered to the Service that waits for it",
          "pool a 10.0.0.0/32\nsvc x key=k ports=80,81\nsvc y key=k ports=81\nplan x y\nsvc x key=k ports=80\nplan x\ndrain",
          NEW("x", "10.0.0.0")
          "y pending(full) False AllocationFailed: no available IPs: pool \"a\" has no free IPv4 address; 10.0.0.0 has port TCP 81 in use by Service d/x."
          " W:AllocationFailed: Failed to allocate IP for \"d/y\": no available IPs: pool \"a\" has no free IPv4 address; 10.0.0.0 has port TCP 81 in use by Service d/x.\n"
          "x assigned quiet\n" NEW("y", "10.0.0.0") },
        { "a Service on a shared IP changes its sharing key: it gets an event and moves",
          "pool a 10.0.0.0/31\nsvc x key=k ports=80\nsvc y key=k ports=81\nplan x y\nsvc y key=j ports=81\nplan y",
          NEW("x", "10.0.0.0") NEW("y", "10.0.0.0")
          "y assigned [10.0.0.1] " ASSIGNED("10.0.0.1")
          " N:ClearAssignment: current IP for \"d/y\" not allowed by config, will attempt for new IP assignment: 10.0.0.0 is used by Service d/x with another sharing key." EVENT("10.0.0.1") "\n" },
        { "each deprecated annotation is reported with the next write",
          "pool a 10.0.0.0/31\nsvc x note=metallb.universe.tf/address-pool:a note=metallb.universe.tf/foo:bar\nplan x x",
          "x assigned [10.0.0.0] pool=a " ASSIGNED("10.0.0.0") EVENT("10.0.0.0")
          " W:deprecatedAnnotation: Service uses deprecated annotation metallb.universe.tf/address-pool, use the prefix metallb.io/ instead."
          " W:deprecatedAnnotation: Service uses deprecated annotation metallb.universe.tf/foo, use the prefix metallb.io/ instead.\nx assigned quiet\n" },
        { "the misspelled annotation loadBalancerIP gives one event whenever it appears, also after a restart",
          "pool a 10.0.0.0/31\nsvc x note=metallb.universe.tf/loadBalancerIP:10.0.0.1\nplan x x\nrestart\nsvc y\nplan y\n"
          "svc y note=metallb.io/loadBalancerIP:10.0.0.0\nplan y y\nsvc y note=metallb.io/loadBalancerIP:10.0.0.0 ip=10.0.0.1\nplan y\n"
          "svc y note=metallb.io/addressPool:b\nplan y",
          "x assigned [10.0.0.0] pool=a True IPAllocated: Assigned IP [\"10.0.0.0\"] from pool \"a\"; " TYPO_MESSAGE "."
          EVENT("10.0.0.0") " W:unknownAnnotation: " TYPO_MESSAGE ".\nx assigned quiet\nrestart quiet\n" NEW("y", "10.0.0.1")
          "y assigned True IPAllocated: Assigned IP [\"10.0.0.1\"] from pool \"a\"; " TYPO_MESSAGE ". W:unknownAnnotation: " TYPO_MESSAGE ".\n"
          "y assigned quiet\ny assigned " ASSIGNED("10.0.0.1") "\n"
          "y assigned True IPAllocated: Assigned IP [\"10.0.0.1\"] from pool \"a\"; annotation addressPool is ignored: did you mean metallb.io/address-pool?."
          " W:unknownAnnotation: annotation addressPool is ignored: did you mean metallb.io/address-pool?.\n" },
        { "the pool annotation is removed without an event, under both its old and its new name",
          "pool a 10.0.0.0/31\nsvc x\nplan x\nsvc x note=metallb.universe.tf/ip-allocated-from-pool:a\nplan x x\n"
          "svc y type=ClusterIP note=metallb.universe.tf/ip-allocated-from-pool:a\nplan y y",
          NEW("x", "10.0.0.0") "x assigned pool=a\nx assigned quiet\n"
          "y other pool=-\ny other quiet\n" },
        /* spec.externalIPs. */
        { "an IP in any Service's externalIPs is reserved, except on request and for other ports",
          "pool a 10.0.0.0/30\nsvc e type=ClusterIP ext=10.0.0.0 ports=80\nplan e\nsvc x\nplan x\nsvc y ip=10.0.0.0 ports=80\nplan y y\n"
          "svc z ip=10.0.0.0 ports=81\nplan z\npools\nnosvc z\nplan z\npools\nsvc e type=ClusterIP ext=10.0.0.0 ports=82\nplan e\ndrain\n"
          "nosvc y\nplan y\nnosvc e\nplan e\npools",
          "e other quiet\n" NEW("x", "10.0.0.1")
          "y pending(withheld) False AllocationFailed: 10.0.0.0 is in spec.externalIPs of Service d/e."
          " W:AllocationFailed: Failed to allocate IP for \"d/y\": 10.0.0.0 is in spec.externalIPs of Service d/e.\ny pending(withheld) quiet\n"
          NEW("z", "10.0.0.0") "a 2/2\nz other quiet\na 1/2-1\ne other quiet\n" NEW("y", "10.0.0.0") "y other quiet\ne other quiet\na 1/3\n" },
        { "an assigned IP stays when another Service lists it in externalIPs, and that Service gets one warning",
          "pool a 10.0.0.0/30\nsvc x\nplan x\nsvc e type=ClusterIP ext=10.0.0.0\nplan e e x\nrestart\nplan e",
          NEW("x", "10.0.0.0") "e other" EXTERNAL_IP_EVENT("d/x") "\ne other quiet\nx assigned quiet\nrestart\ne other" EXTERNAL_IP_EVENT("d/x") "\ne other quiet\n" },
        { "a Service can be assigned an IP from its own externalIPs",
          "pool a 10.0.0.0/32\nsvc y\nplan y\nsvc x ext=10.0.0.0\nplan x\nsvc z\nplan z\nnosvc y\nplan y\ndrain\nrestart",
          NEW("y", "10.0.0.0")
          "x pending(full) False AllocationFailed: no available IPs: pool \"a\" has no free IPv4 address."
          " W:AllocationFailed: Failed to allocate IP for \"d/x\": no available IPs: pool \"a\" has no free IPv4 address." EXTERNAL_IP_EVENT("d/y") "\n"
          "z pending(full) False AllocationFailed: no available IPs: pool \"a\" has no free IPv4 address."
          " W:AllocationFailed: Failed to allocate IP for \"d/z\": no available IPs: pool \"a\" has no free IPv4 address.\n"
          "y other quiet\n" NEW("x", "10.0.0.0") "restart quiet\n" },
        { "an address can be shared again once the Service that lists it in externalIPs has joined its owners",
          "pool a 10.0.0.0/32 noauto\nsvc y ip=10.0.0.0 key=k ports=80\nplan y\nsvc z key=k ports=82 age=1\nplan z\n"
          "svc x ext=10.0.0.0 key=k ports=81 age=2\nplan x\npool a 10.0.0.0/32\ndrain",
          NEW("y", "10.0.0.0") NO_IP("z", "notAuto", NOT_AUTO) "\n" NO_IP("x", "notAuto", NOT_AUTO) EXTERNAL_IP_EVENT("d/y") "\n"
          "y assigned quiet\n" NO_IP("z", "full", "has no free IPv4 address") "\n" NEW("x", "10.0.0.0") NEW("z", "10.0.0.0") },
        { "a Service named like MetalLB's internal reload key is an ordinary Service",
          "pool a 10.0.0.0/31\nsvc metallbreload/reload\nplan metallbreload/reload",
          NEW("metallbreload/reload", "10.0.0.0") },
};
/* clang-format on */

TEST(scripts_give_expected_transcripts, .rows = ARRAY_LEN(scripts))
{
        check_script(&scripts[_i]);
}

/* ---- memory allocation failures ---- */

static const char *const failing[] = {
        "svc x 46 prefer key=k ports=80 note=metallb.universe.tf/foo:bar",
        "svc y ip=10.0.0.1",
        "svc z ip=10.0.0.1 ext=10.0.0.4",
        "svc x 46 prefer key=k ports=80 ip=10.0.0.2,fd00::7 pool=a",
        "svc u ip=foo",
        "svc v 46 require local sel=a:b key=k note=metallb.io/loadBalancerIP:10.0.0.1",
        "svc y type=ClusterIP",
        "nosvc x",
};

static int plan_once(struct ipam_fixture *w, const char *key, unsigned n, bool *failed, struct plan *p)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(64);
        struct ipam_fixture_svc *s = ipam_fixture_find_svc(w, key);
        struct plan_input in = { s ? ipam_fixture_service(s) : NULL, NULL };
        int r;

        ck_assert_ptr_nonnull(a);
        alloc_fault_arm(n);
        r = s ? plan_service(p, a, w->m, &w->conf, &in, 0) : plan_deleted(p, a, w->m, key, 0);
        *failed = alloc_fault_disarm();
        if (r == 0 && p->needs_write) { /* A plan that succeeds must be complete. */
                ck_assert_uint_eq(p->n_ingress > 0, p->state == PLAN_ASSIGNED || p->state == PLAN_DEGRADED);
                ck_assert(p->state == PLAN_UNMANAGED || p->state == PLAN_FOREIGN || p->condition);
        }
        return r;
}

static const char *assigned_text(struct ipam_fixture *w, const char *key)
{
        buf_reset(&w->out);
        ipam_fixture_show_assigned(w, key);
        return buf_str(&w->out);
}

TEST(out_of_memory_is_retryable)
{
        struct ipam_fixture *w = calloc(1, sizeof(*w)), *reference = calloc(1, sizeof(*reference));
        static const char *const pools[] = { "pool a 10.0.0.0/30 fd00::/125 buggy",
                "pool b 10.1.0.0/30 ns=d" };
        unsigned n_failed = 0;

        ipam_fixture_init(w, 0);
        ipam_fixture_init(reference, 0);
        for (size_t i = 0; i < ARRAY_LEN(pools); i++)
                ck_assert(ipam_fixture_exec(w, pools[i]) && ipam_fixture_exec(reference, pools[i]));
        for (size_t i = 0; i < ARRAY_LEN(failing); i++) {
                struct plan p, q;
                char key[128];
                bool failed = true;

                (void)snprintf(key, sizeof(key), "d/%c", strchr(failing[i], ' ')[1]);
                ck_assert(ipam_fixture_exec(w, failing[i]) && ipam_fixture_exec(reference, failing[i]));
                for (unsigned n = 0; failed; n++) {
                        int r = plan_once(w, key, n, &failed, &p);

                        ck_assert_msg(r == (failed ? -ENOMEM : 0), "%s: allocation %u: %d", failing[i], n, r);
                        n_failed += failed;
                        ipam_audit(w->m);
                }
                ck_assert_int_eq(plan_once(reference, key, UINT32_MAX, &failed, &q), 0);
                ck_assert_str_eq(assigned_text(w, key), assigned_text(reference, key));
                ck_assert_msg(
                        p.n_events == q.n_events && p.state == q.state && p.needs_write == q.needs_write,
                        "%s: the plans differ", failing[i]);
                ipam_fixture_plan(w, key);
                ipam_fixture_plan(reference, key);
        }
        ck_assert_uint_gt(n_failed, 12);
        ipam_fixture_fini(w);
        ipam_fixture_fini(reference);
        free(w);
        free(reference);
}

TEST(out_of_memory_during_claim_all_is_retryable)
{
        struct ipam_fixture *w = calloc(1, sizeof(*w));
        struct plan_input v[3];
        bool failed = true;

        ipam_fixture_init(w, 0);
        for (int i = 0; i < 3; i++) {
                char line[64], key[16];

                (void)snprintf(line, sizeof(line), "svc s%d age=%d", i, i + 1);
                ck_assert(ipam_fixture_exec(w, line));
                (void)snprintf(key, sizeof(key), "d/s%d", i);
                (void)snprintf(line, sizeof(line), "[{'ip':'10.0.0.%d'}]", i);
                ipam_fixture_set_status(w, key, line);
                v[i] = (struct plan_input){ ipam_fixture_service(ipam_fixture_find_svc(w, key)), NULL };
        }
        ck_assert(ipam_fixture_exec(w, "pool a 10.0.0.0/30"));
        for (unsigned n = 0; failed; n++) {
                int r;

                alloc_fault_arm(n);
                r = plan_claim_all(w->m, &w->conf, v, 3, 0);
                failed = alloc_fault_disarm();
                ck_assert_int_eq(r, failed ? -ENOMEM : 0);
                ipam_audit(w->m);
        }
        ck_assert_str_eq(assigned_text(w, "d/s0"), "s0 10.0.0.0@a");
        ck_assert_str_eq(assigned_text(w, "d/s2"), "s2 10.0.0.2@a");
        ipam_fixture_fini(w);
        free(w);
}

UNIT_MAIN();
