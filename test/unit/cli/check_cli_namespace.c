/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for detecting the install namespace, the controller and speaker Pods, and the loadBalancerClass. */
#include "cli/commands.h"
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
} homes[] = {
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

START_TEST(the_installation_is_found)
{
        struct snapshot s = SNAPSHOT_INIT;

        read_into(&s, homes[_i].objects);
        ck_assert_int_eq(snapshot_seal(&s), 0);
        ck_assert_msg(strcmp(namespace_detect(&s), homes[_i].ns) == 0, "%s: %s", homes[_i].name, namespace_detect(&s));
        namespace_set(&s, namespace_detect(&s));
        ck_assert_int_eq(namespace_filter(&s), 0);
        ck_assert_str_eq(s.ns, homes[_i].ns);
        SNAPSHOT_FOREACH(o, &s, SNAP_POOL)
        ck_assert_str_eq(o->ns, homes[_i].ns);
        snapshot_fini(&s);
}
END_TEST

static const struct {
        const char *objects, *headline;
} strays[] = {
        { SERVICE("web", "", "") IN("IPAddressPool", "default", "a"),
                "no address: there is no address pool; IPAddressPool a is in namespace default, where it counts for nothing" },
        { SERVICE("web", HAS("10.0.0.1"), "") IN("IPAddressPool", "default", "a"),
                "10.0.0.1 is not announced: no IPAddressPool holds it; IPAddressPool a is in namespace default, where it counts for nothing" },
        { SERVICE("web", HAS("10.0.0.1"), "") SLICE("{nodeName: n1}") IN("L2Advertisement", "default", "a")
                        POOL("lan", "addresses: [10.0.0.1/32]"),
                "10.0.0.1 is not announced: no L2Advertisement covers pool \"lan\"; L2Advertisement a is in namespace default, where it counts "
                "for nothing" },
};

/* A misplaced object is reported as the cause even for a snapshot from files, because the files do contain an
 * object of that kind. */
START_TEST(what_is_elsewhere_is_the_cause)
{
        struct snapshot s = SNAPSHOT_INIT;
        struct diagnose_result v;
        struct model w;

        s.from_files = true;
        read_into(&s, strays[_i].objects);
        ck_assert_int_eq(snapshot_seal(&s), 0);
        namespace_set(&s, "metallb-system");
        ck_assert_int_eq(namespace_filter(&s), 0);
        ck_assert_int_eq(model_init(&w, &s), 0);
        ck_assert_int_eq(diagnose_service(&v, &w, model_find_service(&w, "shop", "web")), 0);
        ck_assert_str_eq(diagnose_summary(&w, &v), strays[_i].headline);
        model_fini(&w);
        snapshot_fini(&s);
}
END_TEST

/* If the only pool is in another namespace, the output names it, because the user expects to see that
 * pool. */
START_TEST(a_stray_pool_is_named)
{
        CLEANUP(buf_fini) struct buf out = BUF_INIT;
        struct snapshot s = SNAPSHOT_INIT;
        struct cli_output p = { .buf = &out };
        struct model w;

        read_into(&s, IN("IPAddressPool", "default", "a") IN("ConfigurationState", "lb", "speaker-n1"));
        namespace_set(&s, namespace_detect(&s));
        ck_assert_int_eq(namespace_filter(&s), 0);
        ck_assert_int_eq(model_init(&w, &s), 0);
        p.arena = w.arena;
        ck_assert_int_eq(cli_cmd_pools(&p, &w, NULL), 0);
        ck_assert_str_eq(buf_str(&out),
                "no IPAddressPool in namespace lb; IPAddressPool a is in namespace default, where it counts for nothing\n");
        model_fini(&w);
        snapshot_fini(&s);
}
END_TEST

/* A list with only unrelated Pods does not show whether the controller and the speakers are running. */
START_TEST(pods_of_others_alone_tell_nothing)
{
        struct snapshot s = SNAPSHOT_INIT;

        read_into(&s, INGRESS);
        namespace_set(&s, "lb");
        ck_assert_int_eq(namespace_filter(&s), 0);
        ck_assert(!snapshot_knows(&s, SNAP_POD));
        snapshot_fini(&s);
}
END_TEST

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
START_TEST(a_speaker_is_a_speaker)
{
        struct snapshot s = SNAPSHOT_INIT;

        read_into(&s, POD("lb", "component: speaker, app: mine, app.kubernetes.io/name: lb", "mirror/s:1"));
        ck_assert(pods_is_speaker(pod_of(s.lists[SNAP_POD].v[0])));
        snapshot_fini(&s);
}
END_TEST

START_TEST(controllers_of_others_are_none)
{
        struct snapshot s = SNAPSHOT_INIT;

        read_into(&s, pods[_i].pod);
        ck_assert_uint_eq(s.lists[SNAP_POD].n, 1);
        ck_assert_int_eq(pods_is_controller(pod_of(s.lists[SNAP_POD].v[0])), pods[_i].controller);
        snapshot_fini(&s);
}
END_TEST

/* ---- Detecting the loadBalancerClass ---- */

#define SVC(name, annotation, class) \
        "---\napiVersion: v1\nkind: Service\nmetadata: {name: " name \
        ", annotations: {metallb.io/" annotation ": lan}}\nspec: {type: LoadBalancer" class "}\n"
#define OF_X     ", loadBalancerClass: x/y"
#define FROM     "ip-allocated-from-pool"
#define SPEAKING "spec: {containers: [{image: metallb/speaker, args: [--port=1, --lb-class=p/q]}]}\n"
#define SPEAKER_POD(spec) \
        "---\napiVersion: v1\nkind: Pod\nmetadata: {name: s, namespace: lb, labels: {component: speaker}}\n" spec

static const struct {
        const char *name, *objects, *told, *class; /* class is NULL if the class is expected to be unknown. */
} classes[] = {
        { "nothing of the kind", SVC("a", "other", ""), NULL, "" },
        { "told", SPEAKER_POD(SPEAKING), "a/b", "a/b" },
        { "told to have none", SVC("a", "other", OF_X), "", "" },
        { "by a flag", SPEAKER_POD(SPEAKING) SVC("a", FROM, OF_X), NULL, "p/q" },
        { "by the lack of a flag", SPEAKER_POD("") SVC("a", FROM, OF_X), NULL, "" },
        { "by who has an address", SVC("a", FROM, OF_X) SVC("b", "other", ""), NULL, "x/y" },
        { "by who has an address, without one", SVC("a", "other", OF_X) SVC("b", FROM, ""), NULL, "" },
        { "by nothing", SVC("a", "other", OF_X), NULL, NULL },
        { "by two that differ", SVC("a", FROM, OF_X) SVC("b", FROM, ""), NULL, NULL },
};

START_TEST(the_class_is_found)
{
        struct snapshot s = SNAPSHOT_INIT;

        read_into(&s, classes[_i].objects);
        pods_detect_lb_class(&s, classes[_i].told);
        ck_assert_msg(s.class_unknown == !classes[_i].class, "%s", classes[_i].name);
        ck_assert_str_eq(s.lb_class, classes[_i].class ? classes[_i].class : "");
        snapshot_fini(&s);
}
END_TEST

static Suite *suite(void)
{
        Suite *s = suite_create("explain home");
        TCase *tc = tcase_create("home");

        tcase_add_loop_test(tc, the_installation_is_found, 0, (int)ARRAY_LEN(homes));
        tcase_add_loop_test(tc, what_is_elsewhere_is_the_cause, 0, (int)ARRAY_LEN(strays));
        tcase_add_test(tc, a_stray_pool_is_named);
        tcase_add_test(tc, pods_of_others_alone_tell_nothing);
        tcase_add_test(tc, a_speaker_is_a_speaker);
        tcase_add_loop_test(tc, controllers_of_others_are_none, 0, (int)ARRAY_LEN(pods));
        tcase_add_loop_test(tc, the_class_is_found, 0, (int)ARRAY_LEN(classes));
        suite_add_tcase(s, tc);
        return s;
}

int main(void)
{
        return unit_main(suite());
}
