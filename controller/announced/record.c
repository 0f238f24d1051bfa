/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a Service's record of used IPs (common/api/used_ips.h). An IP is added in the write that reports its announcement, and
 * dropped in the write that takes it from the Service. So the record also says which IPs a True condition was written for.
 *
 * Only IPs that a speaker has named are recorded. A Service whose speakers name none has no record. */
#include "controller/announced/internal.h"

static const char *stored_message(const struct service *s)
{
        const struct condition *c = condition_get(&s->conditions, USED_IPS_TYPE);

        return c ? c->message : "";
}

/* Returns the stored record without the IPs that @s no longer has. */
static struct used_ips read_record(const struct service *s)
{
        struct used_ips record = used_ips_parse(stored_message(s), s->meta.uid);
        const struct ip_pair ips = service_ips(s);

        record.layer2 = ip_pair_intersect(&record.layer2, &ips);
        record.bgp = ip_pair_intersect(&record.bgp, &ips);
        return record;
}

static void add_named(struct ip_pair *to, const struct ip_pair *ips, struct announced_families families)
{
        for (size_t f = 0; f < ARRAY_LEN(ips->v); f++)
                if (families.named & ANNOUNCED_FAMILY(ips->v[f].family))
                        ip_pair_add(to, &ips->v[f]);
}

void announced_record(struct announced_status *a, const struct announced_entry *entry,
        const struct service *s, struct patch_announced *desired)
{
        struct used_ips record = read_record(s);

        if (entry) {
                add_named(&record.layer2, &entry->ips, entry->l2);
                add_named(&record.bgp, &entry->ips, entry->bgp);
                record.is_valid |= (entry->l2.named | entry->bgp.named) != 0;
        }
        buf_reset(&a->last_record);
        used_ips_format(&a->last_record, &record, s->meta.uid, a->conf.ns);
        desired->record_action = record.is_valid ? PATCH_SET : PATCH_REMOVE;
        desired->record = buf_str(&a->last_record);
}

bool announced_is_outdated(const struct service *s)
{
        const bool is_recorded = announced_is_true(s) && *stored_message(s) != '\0';
        const struct ip_pair ips = service_ips(s);
        struct used_ips record = read_record(s);

        for (size_t f = 0; f < ARRAY_LEN(ips.v); f++)
                ip_pair_add(&record.layer2, &record.bgp.v[f]);
        return is_recorded && !ip_pair_equal(&record.layer2, &ips);
}

bool announced_is_own(const struct announced_status *a, const struct service *s)
{
        return read_record(s).is_valid && used_ips_is_written_by(stored_message(s), a->conf.ns);
}
