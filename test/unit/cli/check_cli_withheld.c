/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the commands when the controller withholds an IP that the Services' statuses show as free. */
#include "test/unit/cli/output.h"

#define COUNTED_POOL(range, withheld) \
        POOL("lan", "addresses: [" range "]") \
        "status: {assignedIPv4: 1, assignedIPv6: 0, availableIPv4: 0, availableIPv6: 0, " withheld "}\n"
#define LAN(withheld) COUNTED_POOL("192.168.1.240/31", "withheldIPv4: " withheld)
#define LARGE_LAN     COUNTED_POOL("192.168.1.240/30", "withheldIPv4: 2")
#define DELAY         ALL_PODS("True", "--reuse-delay=5m")
#define RUNNING       ALL_PODS("True", "")
#define CONDITION(status, reason, message) \
        "conditions: [{type: metallb.io/IPAllocated, status: '" status "', reason: " reason \
        ", message: '" message "', lastTransitionTime: '2026-01-01T00:00:10Z'}]"
#define LATE_WITH(reason, message, spec) \
        SERVICE("late", "status: {" CONDITION("False", reason, message) "}\n", spec)
#define LATE(message) LATE_WITH("AllocationFailed", message, "")
#define WEB_WITH(status, message, spec) \
        SERVICE("web", \
                "status: {loadBalancer: {ingress: [{ip: 192.168.1.240}]}, " CONDITION( \
                        status, "x", message) "}\n", \
                spec)
#define EVENT(name, reason, message, second) \
        "---\napiVersion: v1\nkind: Event\n" SHOP_META( \
                name) "involvedObject: {kind: Service, namespace: shop, name: late}\n" \
                      "reason: " reason "\nmessage: " message "\nlastTimestamp: '2026-01-01T00:00:" second \
                      "Z'\n"
#define REFUSED(second) EVENT("e", "StatusRefused", "a policy denies it", second)
#define RELEASED        "192.168.1.241 was released recently and is in its cool-down (--reuse-delay)"
#define WAIT      ". Wait for the cool-down to end, or shorten it with the Helm value controller.reuseDelay\n"
#define ONE_COOLS "1 released IP is in its cool-down (--reuse-delay=5m)"
#define WANTS_241 ", loadBalancerIP: 192.168.1.241"
#define DUAL      ", clusterIPs: [10.96.0.5, 'fd00::5'], ipFamilyPolicy: PreferDualStack"
#define WHY(name, objects, ...) { OUTPUT_WHY, objects, .argument = name, __VA_ARGS__ }

static void fetch_one_service(struct snapshot *s)
{
        s->lists[SNAP_SERVICE].single_service = true;
}

static const struct output_case counts[] = {
        { OUTPUT_POOLS, DELAY LAN("1"), .has = "/31   1        0      1  " },
        { OUTPUT_POOLS, DELAY LAN("1"), .has = "\npool lan: " ONE_COOLS "\n" },
        { OUTPUT_POOLS, DELAY LARGE_LAN,
                .has = "pool lan: 2 released IPs are in their cool-down (--reuse-delay=5m)\n" },
        { OUTPUT_POOLS, DELAY LAN("1"), .format = CLI_FORMAT_YAML,
                .has = "available: 0\n    withheld: 1\n    coolingDown: 1\n" },
        { OUTPUT_POOLS, DELAY LAN("0"), .format = CLI_FORMAT_YAML, .has = "available: 1\n",
                .lacks = "coolingDown" },
        { OUTPUT_POOLS, DELAY COUNTED_POOL("'fd00::/127'", "withheldIPv6: 1"), .has = ONE_COOLS },
        /* The status is out of date. */
        { OUTPUT_POOLS, DELAY LAN("5"), .has = "/31   1        0      1  " },
        /* The plugin knows why a node's IP is withheld, and the status may not count it yet. */
        { OUTPUT_POOLS,
                DELAY LARGE_LAN NODE(
                        META("n2") "status: {addresses: [{type: InternalIP, address: 192.168.1.241}]}\n"),
                .has = ONE_COOLS },
        { OUTPUT_POOLS,
                DELAY LAN("0") NODE(
                        META("n2") "status: {addresses: [{type: InternalIP, address: 192.168.1.241}]}\n"),
                .has = "/31   1        0      1  ", .lacks = "cool-down" },
        { OUTPUT_POOLS, RUNNING LAN("1"), .has = "/31   1        1      0  ", .lacks = "cool-down" },
        { OUTPUT_POOLS, ALL_PODS("True", "--reuse-delay=0s") LAN("1"), .lacks = "cool-down" },
        { OUTPUT_POOLS, LAN("1"),
                .has = "pool lan: the controller withholds 1 more IP, probably for a cool-down (--reuse-delay)\n" },
        { OUTPUT_STATUS, DELAY LAN("1"), .has = "lan   no IP is free (1 of 2 in use), and " ONE_COOLS WAIT },
        /* A cool-down ends with its controller. */
        WHY("late", ALL_PODS("False", "--reuse-delay=5m") LAN("1") LATE(RELEASED),
                .has = "but no controller Pod is ready", .lacks = "cool-down"),
        { OUTPUT_STATUS, DELAY LARGE_LAN, .has = "no problems" },
        WHY("web", DELAY LAN("1") POOL("a", "addresses: [192.168.1.250/32]") "status: {withheldIPv4: 1}\n",
                .adjust = fetch_one_service, .lacks = "cool-down"),
};

TEST(cool_down_is_not_free, .rows = ARRAY_LEN(counts))
{
        output_expect(&counts[_i]);
}

static const struct output_case reasons[] = {
        WHY("late", DELAY LAN("1") LATE(RELEASED), .has = "shop/late: no external IP: " RELEASED WAIT,
                .lacks = "could assign"),
        WHY("late", DELAY LAN("1") LATE(RELEASED), .has = "   has no free IP: " ONE_COOLS "\n"),
        WHY("late", DELAY LARGE_LAN LATE_WITH("AllocationFailed", RELEASED, WANTS_241),
                .has = "no external IP: " RELEASED WAIT),
        WHY("late",
                DELAY LARGE_LAN LATE_WITH(
                        "AllocationFailed", "any reason", ", loadBalancerIP: 192.168.1.242"),
                .has = "   could assign an IP\n"),
        WHY("late",
                DELAY COUNTED_POOL("192.168.1.240/31, 'fd00::/128'", "withheldIPv6: 1")
                        SERVICE("late", "", ""),
                .has = "could assign 192.168.1.241", .lacks = "cool-down"),
        /* Only the oldest waiting Service is told about a release. */
        WHY("late", DELAY LAN("1") LATE("it is full"),
                .has = "no external IP: it is full; pool \"lan\": " ONE_COOLS WAIT),
        WHY("late", DELAY LAN("1") SERVICE("late", "", ""),
                .has = "no external IP: pool \"lan\": " ONE_COOLS WAIT),
        WHY("late", DELAY LARGE_LAN LATE("any reason"), .has = "no external IP: any reason\n"),
        /* The controller's reason counts, whatever it is. */
        WHY("late", RUNNING LATE("any reason"), .has = "no external IP: any reason\n",
                .lacks = "could assign"),
        WHY("late", RUNNING LATE_WITH("AllocationFailed", "any reason", WANTS_241),
                .has = "see the controller's reason above"),
        WHY("web", RUNNING POOL("more", "addresses: [192.168.1.250/32]") WEB_WITH("False", "any reason", ""),
                .has = "could assign 192.168.1.250"),
        WHY("late",
                RUNNING POOL("more", "addresses: [192.168.1.250/32]")
                        LATE_WITH("AllocationFailed", "any reason", WANTS_241),
                .has = "could assign 192.168.1.250"),
        WHY("late", LATE("any reason"), .has = "no external IP: any reason\n"),
        WHY("late",
                RUNNING POOL("lan", "addresses: [192.168.1.240/32]")
                        LATE_WITH("WaitingForRestore", "it waits", ""),
                .has = "no external IP: it waits\n"),
        WHY("web", RUNNING WEB_WITH("False", "keeps its IP, but " RELEASED, WANTS_241),
                .has = "shop/web: keeps its IP, but " RELEASED WAIT),
        WHY("web",
                RUNNING POOL("lan", "addresses: [192.168.1.240/32, 'fd00::1/128']")
                        WEB_WITH("True", "Assigned, without the second family: any reason", DUAL),
                .has = "shop/web: Assigned, without the second family: any reason\n"),
        WHY("late", RUNNING SERVICE("late", "", "") REFUSED("20"),
                .has = "no external IP: a policy denies it\n"),
        WHY("late", RUNNING LATE("it is full") REFUSED("20"), .has = "no external IP: a policy denies it\n"),
        WHY("late",
                RUNNING SERVICE("late", "", "") EVENT("a", "StatusRefused", "old", "19") REFUSED("20")
                        EVENT("z", "StatusRefused", "old", "19"),
                .has = "no external IP: a policy denies it\n"),
        /* The events are older than the condition or the Service, or have another reason. */
        WHY("late", RUNNING LATE("any reason") REFUSED("05"), .has = "no external IP: any reason\n"),
        WHY("late", RUNNING SERVICE("late", "", "") REFUSED("00"),
                .has = "the controller has not assigned it yet"),
        WHY("late", RUNNING SERVICE("late", "", "") EVENT("e", "Other", "x", "20"),
                .has = "the controller has not assigned it yet"),
        WHY("web", RUNNING REFUSED("20"), .has = "shop/web: 192.168.1.240 is announced by n1\n"),
        WHY("late",
                RUNNING SERVICE("late", "",
                        "") "---\n{apiVersion: v1, kind: Event, metadata: {name: e}, reason: StatusRefused, "
                            "involvedObject: {kind: IPAddressPool, namespace: shop, name: late}, lastTimestamp: '2026-01-01T00:00:20Z'}\n",
                .has = "the controller has not assigned it yet"),
        WHY("web",
                RUNNING SERVICE("web", INGRESS_IP("192.168.1.240"),
                        "") "---\n{apiVersion: v1, kind: Event, metadata: {name: e}, reason: StatusRefused, message: denied, "
                            "involvedObject: {kind: Service, namespace: shop, name: web}, lastTimestamp: '2026-01-01T00:00:20Z'}\n",
                .has = "shop/web: 192.168.1.240 is announced by n1\n"),
        /* The controller has not seen the current state. */
        WHY("web", RUNNING WEB_WITH("True", "Assigned", WANTS_241),
                .has = "the Service should have 192.168.1.241, but"),
        WHY("late", ALL_PODS("False", "") LATE("it is full"),
                .has = "an IP is available, but no controller Pod is ready"),
        WHY("late", NO_PODS LATE("it is full"), .has = "could assign 192.168.1.241"),
        /* Both find no IP, and the plugin adds the numbers. */
        WHY("late", RUNNING POOL("lan", "addresses: [192.168.1.240/32]") LATE("it is full"),
                .has = "is full (1 of 1 addresses in use)"),
};

TEST(why_gives_the_controllers_reason, .rows = ARRAY_LEN(reasons))
{
        output_expect(&reasons[_i]);
}

UNIT_MAIN();
