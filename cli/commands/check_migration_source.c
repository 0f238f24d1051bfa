/* SPDX-License-Identifier: Apache-2.0 */
/* Implements check_migration_source.h. The Pods count before their DaemonSet, which changes as soon as the rollout
 * begins. Pure: no I/O, clock or logging. */
#include "cli/commands/check_migration_source.h"

#include <string.h>

#include "cli/commands/workloads.h"
#include "common/diagnose/pods.h"

/* Returns the tag of the first of @images, without a leading "v", and with the text that follows it. */
static const char *first_version(const char *images)
{
        const char *tag = "";

        for (const char *at = images + strspn(images, " "); !strchr(" @", *at); at++) {
                if (*at == '/') /* An earlier colon was that of the registry's port. */
                        tag = "";
                else if (*at == ':')
                        tag = at + 1;
        }
        return tag + (tag[0] == 'v');
}

/* All versions of MetalLB begin with 0, so a mirror of its image is recognized too. */
static void read_image(struct migration_source *from, const char *images, const char *bgp_type)
{
        const char *version = first_version(images);

        from->is_metallb = strstr(images, "quay.io/metallb/") || strncmp(version, "0.", strlen("0.")) == 0;
        from->is_0_14 = strncmp(version, "0.14.", strlen("0.14.")) == 0;
        if (bgp_mode_parse(&from->mode, bgp_type) < 0)
                from->mode = BGP_MODE_NATIVE;
}

/* metallb-c's image under MetalLB's manifests has MetalLB's flags. */
static bool shows_metallb_c(const struct model *m, const struct pod *p)
{
        const struct model_speaker *s = model_find_speaker(m, p->node);

        return strstr(p->image, "metallb-c") || (s && s->report);
}

/* A running speaker that does not show itself as metallb-c is MetalLB's, whatever its image is called. */
static void read_pod(struct migration_source *from, const struct model *m, const struct pod *p)
{
        const char *passthrough = pods_flag_value(p, "frrk8s-secret-passthrough");

        if (pods_flag_value(p, "metrics-plain-http")) /* MetalLB does not have this flag. */
                return;
        read_image(from, p->image, p->bgp_type);
        from->is_metallb |= p->ready && !shows_metallb_c(m, p);
        from->external_ns = pods_flag_value(p, "frrk8s-namespace");
        from->passes_secrets = passthrough && strcmp(passthrough, "false") != 0;
}

/* MetalLB's manifests name the namespace of FRR-K8s in a variable, where its chart uses a flag. */
static const char *external_ns_of(const struct snapshot_summary *speakers)
{
        const char *ns = speakers->frrk8s_ns;
        bool is_other = ns[0] != '\0' && strcmp(ns, speakers->meta.ns) != 0;

        return is_other ? ns : nullptr;
}

struct migration_source migration_source_of(const struct model *m)
{
        const struct snapshot *s = m->snap;
        struct migration_source from = { .speakers = workloads_find_speakers(s) };
        bool has_pod = false;

        SNAPSHOT_FOREACH (o, s, SNAP_POD) {
                if (!pods_is_speaker(pod_of(o)))
                        continue;
                has_pod = true;
                read_pod(&from, m, pod_of(o));
                if (from.is_metallb)
                        break;
        }
        if (!from.speakers)
                return from;
        if (!has_pod)
                read_image(&from, from.speakers->text, from.speakers->bgp_type);
        if (!from.external_ns)
                from.external_ns = external_ns_of(from.speakers);
        return from;
}

bool migration_source_uses_frrk8s(const struct model *m, const struct pod *p)
{
        struct migration_source from = {};

        if (pods_is_speaker(p))
                read_pod(&from, m, p);
        return from.is_metallb && from.mode == BGP_MODE_FRR_K8S;
}

bool migration_source_is_untouched(const struct migration_source *from)
{
        const bool is_applied = from->speakers && from->speakers->is_metallb_c;

        return from->is_metallb && !is_applied;
}
