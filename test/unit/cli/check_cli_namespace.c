/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for detecting the install namespace, the controller and speaker Pods, and the loadBalancerClass. */
#include "cli/commands/commands.h"
#include "common/diagnose/namespace.h"
#include "common/diagnose/pods.h"
#include "test/unit/cli/fixture.h"

#define IN(kind, ns, name) \
        "---\napiVersion: metallb.io/v1beta1\nkind: " kind "\nmetadata: {name: " name ", namespace: " ns "}\n"
#define POD(ns, labels, image) \
        "---\napiVersion: v1\nkind: Pod\nmetadata: {name: p, namespace: " ns ", labels: {" labels "}}\n" \
        "spec: {containers: [{image: '" image "'}]}\n"
#define INGRESS \
        POD("ingress", "app.kubernetes.io/name: ingress-nginx, app.kubernetes.io/component: controller", \
                "registry.k8s.io/ingress-nginx/controller:v1.9.4")

static const struct {
        const char *name, *objects, *ns;
} namespace_cases[] = {
        { "nothing", "", "metallb-system" },
        { "the only pool", IN("IPAddressPool", "lb", "a"), "lb" },
        { "a stray pool", IN("IPAddressPool", "default", "a") IN("IPAddressPool", "metallb-system", "b"),
                "metallb-system" },
        { "most pools",
                IN("IPAddressPool", "default", "a") IN("IPAddressPool", "lb", "b")
                        IN("IPAddressPool", "lb", "c") IN("IPAddressPool", "metallb-system", "d"),
                "lb" },
        { "a speaker's state",
                IN("IPAddressPool", "default", "a") IN("IPAddressPool", "default", "b")
                        IN("ConfigurationState", "lb", "speaker-n1"),
                "lb" },
        { "a pod", IN("IPAddressPool", "default", "a") POD("lb", "component: speaker, app: metallb", "x/s:1"),
                "lb" },
        { "a pod of others", IN("IPAddressPool", "lb", "a") INGRESS, "lb" },
};

TEST(install_namespace_is_detected, .rows = ARRAY_LEN(namespace_cases))
{
        struct snapshot s = SNAPSHOT_INIT;

        fixture_add_yaml(&s, namespace_cases[_i].objects);
        snapshot_seal(&s);
        ck_assert_msg(strcmp(namespace_detect(&s), namespace_cases[_i].ns) == 0, "%s: %s",
                namespace_cases[_i].name, namespace_detect(&s));
        namespace_set(&s, namespace_detect(&s));
        namespace_filter(&s);
        ck_assert_str_eq(s.ns, namespace_cases[_i].ns);
        SNAPSHOT_FOREACH (o, &s, SNAP_POOL)
                ck_assert_str_eq(o->ns, namespace_cases[_i].ns);
        snapshot_fini(&s);
}

static const struct {
        const char *objects, *summary;
} misplaced_cases[] = {
        { SERVICE("web", "", "") IN("IPAddressPool", "default", "a"),
                "no external IP: there is no address pool; IPAddressPool a is in namespace default, where it is ignored (create it in metallb-system)" },
        { SERVICE("web", INGRESS_IP("10.0.0.1"), "") IN("IPAddressPool", "default", "a"),
                "10.0.0.1 is not announced: no IPAddressPool contains it; IPAddressPool a is in namespace default, where it is ignored (create it in metallb-system)" },
        { SERVICE("web", INGRESS_IP("10.0.0.1"), "") ENDPOINTSLICE("{nodeName: n1}")
                        IN("L2Advertisement", "default", "a") POOL("lan", "addresses: [10.0.0.1/32]"),
                "10.0.0.1 is not announced: no L2Advertisement covers pool \"lan\"; L2Advertisement a is in namespace default, where it is ignored (create it in metallb-system)" },
};

/* A misplaced object is reported as the cause even for a snapshot from files, because the files do contain an
 * object of that kind. */
TEST(misplaced_object_is_reported_as_cause, .rows = ARRAY_LEN(misplaced_cases))
{
        struct snapshot s = SNAPSHOT_INIT;
        struct diagnose_result v;
        struct model m;

        s.from_files = true;
        fixture_add_yaml(&s, misplaced_cases[_i].objects);
        snapshot_seal(&s);
        namespace_set(&s, "metallb-system");
        namespace_filter(&s);
        ck_assert_int_eq(model_init(&m, &s), 0);
        ck_assert_int_eq(diagnose_service(&v, &m, model_find_service(&m, "shop", "web")), 0);
        ck_assert_str_eq(diagnose_summary(&m, &v), misplaced_cases[_i].summary);
        model_fini(&m);
        snapshot_fini(&s);
}

/* If the only pool is in another namespace, the output names it, because the user expects to see that
 * pool. */
TEST(pools_command_names_misplaced_pool)
{
        CLEANUP(buf_fini) struct buf out = {};
        struct snapshot s = SNAPSHOT_INIT;
        struct cli_output p = { .buf = &out };
        struct model m;

        fixture_add_yaml(
                &s, IN("IPAddressPool", "default", "a") IN("ConfigurationState", "lb", "speaker-n1"));
        namespace_set(&s, namespace_detect(&s));
        namespace_filter(&s);
        ck_assert_int_eq(model_init(&m, &s), 0);
        p.arena = m.arena;
        ck_assert_int_eq(cli_cmd_pools(&p, &m, nullptr), 0);
        ck_assert_str_eq(buf_str(&out),
                "no IPAddressPool in namespace lb; IPAddressPool a is in namespace default, where it is ignored (create it in lb)\n");
        model_fini(&m);
        snapshot_fini(&s);
}

/* A list with only unrelated Pods does not show whether the controller and the speakers are running. */
TEST(unrelated_pods_leave_pod_list_unknown)
{
        struct snapshot s = SNAPSHOT_INIT;

        fixture_add_yaml(&s, INGRESS);
        namespace_set(&s, "lb");
        namespace_filter(&s);
        ck_assert(!snapshot_knows(&s, SNAP_POD));
        snapshot_fini(&s);
}

static const struct {
        const char *pod;
        bool controller;
} pods[] = {
        { POD("lb", "component: controller", ""), true },
        { POD("lb", "component: controller, app: metallb", "private/c:1"), true },
        { POD("lb", "app.kubernetes.io/component: controller, app.kubernetes.io/name: metallb", "x"), true },
        { POD("lb", "app.kubernetes.io/component: controller, app.kubernetes.io/name: lb", "q/metallb/c:1"),
                true },
        { POD("lb", "component: speaker, app: metallb", "x"), false },
        { POD("lb", "component: controller, app: cert-manager",
                  "quay.io/jetstack/cert-manager-controller:v1"),
                false },
        { INGRESS, false },
};

/* The component label alone identifies a speaker. No other application uses that label, and chart values can
 * change all other labels and the image. */
TEST(speaker_is_recognised_by_component_label)
{
        struct snapshot s = SNAPSHOT_INIT;

        fixture_add_yaml(
                &s, POD("lb", "component: speaker, app: mine, app.kubernetes.io/name: lb", "mirror/s:1"));
        ck_assert(pods_is_speaker(pod_of(s.lists[SNAP_POD].v[0])));
        snapshot_fini(&s);
}

TEST(other_controllers_are_not_recognised, .rows = ARRAY_LEN(pods))
{
        struct snapshot s = SNAPSHOT_INIT;

        fixture_add_yaml(&s, pods[_i].pod);
        ck_assert_uint_eq(s.lists[SNAP_POD].n, 1);
        ck_assert_int_eq(pods_is_controller(pod_of(s.lists[SNAP_POD].v[0])), pods[_i].controller);
        snapshot_fini(&s);
}

/* ---- Detecting the loadBalancerClass ---- */

#define SVC(name, annotation, class) \
        "---\napiVersion: v1\nkind: Service\nmetadata: {name: " name \
        ", annotations: {metallb.io/" annotation ": lan}}\nspec: {type: LoadBalancer" class "}\n"
#define CLASS_X         ", loadBalancerClass: x/y"
#define FROM_POOL       "ip-allocated-from-pool"
#define SPEC_WITH_CLASS "spec: {containers: [{image: metallb/speaker, args: [--port=1, --lb-class=p/q]}]}\n"
#define SPEAKER_POD(spec) \
        "---\napiVersion: v1\nkind: Pod\nmetadata: {name: s, namespace: lb, labels: {component: speaker}}\n" spec

static const struct {
        /* class is nullptr if the class is expected to be unknown. */
        const char *name, *objects, *user_class, *class;
} classes[] = {
        { "nothing of the kind", SVC("a", "other", ""), nullptr, "" },
        { "told", SPEAKER_POD(SPEC_WITH_CLASS), "a/b", "a/b" },
        { "told to have none", SVC("a", "other", CLASS_X), "", "" },
        { "by a flag", SPEAKER_POD(SPEC_WITH_CLASS) SVC("a", FROM_POOL, CLASS_X), nullptr, "p/q" },
        { "by the lack of a flag", SPEAKER_POD("") SVC("a", FROM_POOL, CLASS_X), nullptr, "" },
        { "by who has an address", SVC("a", FROM_POOL, CLASS_X) SVC("b", "other", ""), nullptr, "x/y" },
        { "by who has an address, without one", SVC("a", "other", CLASS_X) SVC("b", FROM_POOL, ""), nullptr,
                "" },
        { "by nothing", SVC("a", "other", CLASS_X), nullptr, nullptr },
        { "by two that differ", SVC("a", FROM_POOL, CLASS_X) SVC("b", FROM_POOL, ""), nullptr, nullptr },
};

TEST(lb_class_is_detected, .rows = ARRAY_LEN(classes))
{
        struct snapshot s = SNAPSHOT_INIT;

        fixture_add_yaml(&s, classes[_i].objects);
        pods_detect_lb_class(&s, classes[_i].user_class);
        ck_assert_msg(s.class_unknown == !classes[_i].class, "%s", classes[_i].name);
        ck_assert_str_eq(s.lb_class, classes[_i].class ? classes[_i].class : "");
        snapshot_fini(&s);
}

UNIT_MAIN();
