/* SPDX-License-Identifier: Apache-2.0 */
/* Implements pool_users.h. Pure: no I/O, clock or logging. */
#include "cli/commands/pool_users.h"

#include <string.h>

static const char *format_selectors(struct model *m, const struct selector_list *l)
{
        CLEANUP(buf_fini) struct buf text = {};

        for (size_t i = 0; i < l->n; i++) {
                const char *selector = selector_text(l->v[i]);

                buf_addf(&text, "%s%s", i > 0 ? " or " : "", selector[0] != '\0' ? selector : "{}");
        }
        return bounded_dup(m->arena, buf_str(&text));
}

const char *pool_users_describe_namespaces(struct model *m, const struct pool *p)
{
        const char *no_names = snapshot_knows(m->snap, SNAP_NAMESPACE) ? "none" : "unknown";
        struct diagnose_name_list names = { .model = m };

        for (size_t i = 0; i < p->namespaces.n; i++)
                diagnose_add_name(&names, p->namespaces.v[i]);
        if (p->ns_selectors.n == 0)
                return names.n > 0 ? diagnose_names_text(&names) : "all";
        SNAPSHOT_FOREACH (o, m->snap, SNAP_NAMESPACE) {
                const bool is_only_selected = selector_list_matches(&p->ns_selectors, &o->labels) &&
                        !str_list_has(&p->namespaces, o->name);

                if (is_only_selected)
                        diagnose_add_name(&names, o->name);
        }
        return bounded_printf(m->arena, "%s (%s)", names.n > 0 ? diagnose_names_text(&names) : no_names,
                format_selectors(m, &p->ns_selectors));
}

/* Returns "yes", "no" or "unknown". */
static const char *access_of(const struct model *m, const struct pool *p, const char *ns)
{
        const struct object *o = snapshot_find(m->snap, SNAP_NAMESPACE, "", ns);
        const bool lacks_labels = p->ns_selectors.n > 0 && !snapshot_knows(m->snap, SNAP_NAMESPACE);

        if (ipam_pool_allows_namespace(m->ipam, p->meta.name, ns, o ? &o->labels : nullptr))
                return "yes";
        return lacks_labels ? "unknown" : "no";
}

const char *pool_users_describe_access(struct model *m, const struct pool *p, const char *ns)
{
        const char *access = access_of(m, p, ns);

        if (strcmp(access, "yes") != 0)
                return access;
        return bounded_printf(m->arena, "yes%s%s%s", p->auto_assign ? "" : ", on request",
                p->service_selectors.n > 0 ? ", for Services with " : "",
                format_selectors(m, &p->service_selectors));
}

static void encode_selectors(struct encode_doc *d, const char *key, const struct selector_list *l)
{
        if (l->n == 0)
                return;
        encode_open(d, key, '[');
        for (size_t i = 0; i < l->n; i++)
                encode_string(d, nullptr, selector_text(l->v[i]));
        encode_close(d, ']');
}

void pool_users_encode(struct encode_doc *d, const struct model *m, const struct pool *p, const char *ns)
{
        if (p->priority > 0)
                encode_int(d, "priority", p->priority);
        if (p->namespaces.n > 0) {
                encode_open(d, "namespaces", '[');
                for (size_t i = 0; i < p->namespaces.n; i++)
                        encode_string(d, nullptr, p->namespaces.v[i]);
                encode_close(d, ']');
        }
        encode_selectors(d, "namespaceSelectors", &p->ns_selectors);
        encode_selectors(d, "serviceSelectors", &p->service_selectors);
        if (ns)
                encode_string(d, "usable", access_of(m, p, ns));
}
