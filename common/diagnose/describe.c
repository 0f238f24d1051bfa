/* SPDX-License-Identifier: Apache-2.0 */
/* Implements describe.h. Pure: no I/O, clock or logging. */
#include "common/diagnose/describe.h"

#include <inttypes.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/base/mac.h"
#include "common/diagnose/namespace.h"

#define POD_SECURITY_LABEL "pod-security.kubernetes.io/enforce"
/* The format takes the install namespace. */
#define ALLOW_PRIVILEGED "`kubectl label --overwrite namespace %s " POD_SECURITY_LABEL "=privileged`"

void diagnose_add_name(struct diagnose_name_list *l, const char *name)
{
        if (l->n < DIAGNOSE_NAMES_MAX)
                l->text = bounded_printf(
                        l->model->arena, "%s%s%s", l->n ? l->text : "", l->n ? ", " : "", name);
        l->n++;
}

const char *diagnose_names_text(const struct diagnose_name_list *l)
{
        if (l->n <= DIAGNOSE_NAMES_MAX)
                return l->n ? l->text : "";
        return bounded_printf(l->model->arena, "%s and %zu more", l->text, l->n - DIAGNOSE_NAMES_MAX);
}

const char *diagnose_format_mac(struct arena *a, const uint8_t mac[static 6])
{
        char text[MAC_TEXT_MAX];

        return bounded_dup(a, mac_format(mac, text));
}

const char *diagnose_format_ranges(struct model *m, const struct pool *p)
{
        CLEANUP(buf_fini) struct buf text = {};

        for (size_t i = 0; i < p->addresses.n; i++)
                buf_addf(&text, "%s%s", i ? "," : "", p->addresses.v[i]);
        return bounded_dup(m->arena, buf_str(&text));
}

const char *diagnose_describe_misplaced(struct model *m, enum snapshot_kind kind)
{
        const struct object *o = namespace_only_misplaced(m->snap, kind);

        return o ? bounded_printf(m->arena,
                           "; %s %s is in namespace %s, where it is ignored (create it in %s)",
                           snapshot_types[kind].api->kind, o->name, o->ns, m->snap->ns)
                 : "";
}

const char *diagnose_pod_security(struct model *m)
{
        const struct object *ns = snapshot_find(m->snap, SNAP_NAMESPACE, "", m->snap->ns);
        const char *level = ns ? kv_get(&ns->labels, POD_SECURITY_LABEL) : nullptr;

        if (!level || strcmp(level, "privileged") == 0)
                return nullptr;
        return bounded_printf(m->arena,
                "namespace %s has the label " POD_SECURITY_LABEL
                "=%s, which rejects speaker Pods. Run " ALLOW_PRIVILEGED,
                m->snap->ns, level, m->snap->ns);
}

const char *diagnose_no_speaker(struct model *m)
{
        const char *ns = m->snap->ns, *pod_security = diagnose_pod_security(m);

        if (m->n_speaker_pods > 0)
                return bounded_printf(m->arena,
                        "no speaker is ready (%zu Pod%s in namespace %s). " DIAGNOSE_CHECK_PODS,
                        m->n_speaker_pods, m->n_speaker_pods == 1 ? "" : "s", ns, ns);
        if (pod_security)
                return bounded_printf(m->arena, "no speaker is running: %s", pod_security);
        if (!snapshot_knows(m->snap, SNAP_POD))
                return bounded_printf(m->arena, "no running speaker was found. " DIAGNOSE_CHECK_PODS, ns);
        /* A cluster-wide Pod Security default, as in Talos, leaves no label on the namespace. */
        return bounded_printf(m->arena,
                "no speaker is running: namespace %s has no speaker Pod. See `kubectl describe daemonset -n %s`. "
                "If Pod Security rejects the Pods, run " ALLOW_PRIVILEGED,
                ns, ns, ns);
}

/* Returns the Node that has the address @ip if it is not Ready, and otherwise nullptr. */
static const struct object *find_unready_owner(const struct model *m, const struct ip *ip)
{
        const size_t owner = inventory_owner_of(m->inventory, ip);
        const struct object *node = owner == SIZE_MAX
                ? nullptr
                : snapshot_find(m->snap, SNAP_NODE, "", m->tables->nodes[owner].name);

        return node && !node_of(node)->ready ? node : nullptr;
}

const char *diagnose_advise_missing_speaker(struct model *m, const struct ip *ip)
{
        const struct object *node = find_unready_owner(m, ip);

        if (!node)
                return bounded_printf(m->arena, DIAGNOSE_CHECK_PODS, m->snap->ns);
        return bounded_printf(m->arena,
                DIAGNOSE_CHECK_PODS ". If node %s is gone for good, run `kubectl delete node %s`",
                m->snap->ns, node->name, node->name);
}
