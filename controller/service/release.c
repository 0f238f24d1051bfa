/* SPDX-License-Identifier: Apache-2.0 */
/* Ensures that no address appears in the statuses of two Services that may not share it. An address that a
 * Service has lost is "pending release" until that Service's status has been updated, and the write for the
 * next owner waits until then. */
#include <errno.h>

#include "controller/service/internal.h"

#define LEAVING_MS   10000 /* Time to wait for another Service's status update before reporting the delay. */
#define SAY_AGAIN_MS 600000
/* Maximum number of addresses tracked per status. The controller itself writes at most two. */
#define SHOWN_MAX 4

/* Sets the addresses that the Service has lost but that are still in its status. */
int leaving_set(struct record *r, const struct ip *ips, size_t n)
{
        int code = ipam_set_pending_release(r->s->conf.ipam, r->key, ips, n);

        if (code > 0)
                services_wake_awaiting(r->s);
        return MIN(code, 0);
}

static bool will_show(const struct record *r, const struct plan *p, const struct ip *ip)
{
        return p ? service_find_ingress(p->ingress, p->n_ingress, ip) != NULL
                 : ipam_is_assigned(r->s->conf.ipam, r->key, ip);
}

/* Marks as pending release the addresses that are in the Service's status but will not stay there. With a
 * plan, these are the addresses that the plan removes. Without a plan (@p is NULL), they are the addresses
 * that the Service no longer owns, whether they are already in the status or are just being written. */
int leaving_note(struct record *r, const struct service *now_service, const struct plan *p)
{
        const struct service_ingress *v = now_service ? now_service->ingress : NULL;
        size_t n = 0, n_ingress = now_service && !(p && !p->ingress_differs) ? now_service->n_ingress : 0;
        /* The cache does not show the last write yet. */
        bool is_ahead = r->state == WRITING || record_waits(r, FOR_ECHO);
        struct ip ips[SHOWN_MAX];

        for (size_t i = 0; i < n_ingress && n < SHOWN_MAX; i++)
                if (ip_parse(&ips[n], v[i].ip) == 0 && !will_show(r, p, &ips[n]))
                        n++;
        for (size_t i = 0; !p && is_ahead && i < r->n_shows && n < SHOWN_MAX; i++)
                if (!will_show(r, p, &r->shows[i]) && !service_find_ingress(v, n_ingress, &r->shows[i]))
                        ips[n++] = r->shows[i];
        return leaving_set(r, ips, n);
}

/* Marks the old addresses of all members of a swap as pending release, so that no other Service publishes one
 * of them before it is gone from the old status. */
int leaving_note_moved(struct services *s)
{
        const char *key;
        int code = 0;

        while ((key = ipam_next_swapped(s->conf.ipam))) {
                struct record *r = record_find(s, key);

                if (r && leaving_note(r, record_cached(r), NULL) < 0)
                        code = -ENOMEM;
        }
        return code;
}

/* Updates the pending releases after a successful write. Addresses that are not in the stored status are
 * released. Addresses stay pending if the Service lost them during the write, or if an admission policy put
 * them back. If memory runs out, the pending releases stay unchanged until the next plan. */
void leaving_end(struct record *r, const struct writer_answer *a)
{
        CLEANUP(object_freep) struct object *stored = NULL;
        CLEANUP(json_deletep) cJSON *json = NULL;

        if (r->takes_out &&
                (json_parse(&json, a->text, a->len) < 0 || service_decode_announced(&stored, json) < 0))
                return;
        (void)!leaving_note(r, service_of(stored), NULL);
}

/* Records a warning event, because the wait has become long enough for the user to notice. */
static void say_awaits(
        struct record *r, const struct service *now_service, const struct ip *ip, const char *who)
{
        const struct event_object on = { "v1", "Service", r->ns, r->name, now_service->meta.uid };
        char text[IP_TEXT_MAX];

        events_record(r->s->conf.events, &on, EVENT_WARNING, "AddressStillShown",
                "%s is given to this Service, but still stands in the status of Service %s",
                ip_format(ip, text), who);
}

/* True if a chain of Services, each waiting for the next one's status update, leads from @other back to
 * @item. */
static bool is_round(const struct record *r, const struct record *o)
{
        for (int i = 0; i < 32 && o && o != r; i++)
                o = record_waits(o, FOR_STATUS) ? o->awaits : NULL;
        return o == r;
}

static void await_status(struct record *r, struct record *other, uint64_t for_ms)
{
        record_wait(r, FOR_STATUS, for_ms);
        r->awaits = other;
}

/* Postpones the write and returns true if an address that the plan adds, or that the Service requests, is
 * still in another Service's status. */
bool leaving_awaits(struct record *r, const struct service *now_service, const struct plan *p)
{
        struct services *s = r->s;
        uint64_t now_ms = now(s), due_ms = r->wait == FOR_STATUS ? r->due_ms : now_ms + LEAVING_MS;
        uint64_t left_ms = due_ms - MIN(due_ms, now_ms);
        struct record *asked = p->blocked_by ? record_find(s, p->blocked_by) : NULL;
        struct ip ip;

        r->wait = FOR_TIME;
        if (asked && left_ms > 0)
                await_status(r, asked, left_ms);
        else if (asked) /* The wait has expired. The next plan runs immediately and reports the rejection. */
                ipam_set_release_stuck(s->conf.ipam, asked->key);
        if (asked)
                return true;
        for (size_t i = 0; p->ingress_differs && i < p->n_ingress; i++) {
                const char *who = ip_parse(&ip, p->ingress[i].ip) == 0 &&
                                !service_find_ingress(now_service->ingress, now_service->n_ingress, &ip)
                        ? ipam_pending_release_owner(s->conf.ipam, &ip, r->key)
                        : NULL;
                struct record *other = who ? record_find(s, who) : NULL;

                if (!other)
                        continue;
                if (is_round(r, other)) {
                        /* Break the deadlock: the next plan clears this Service's status temporarily. */
                        ipam_require_status_clear(s->conf.ipam, r->key);
                        return true;
                }
                if (left_ms == 0)
                        say_awaits(r, now_service, &ip, who);
                await_status(r, other, left_ms ? left_ms : SAY_AGAIN_MS);
                return true;
        }
        return false;
}
