/* SPDX-License-Identifier: Apache-2.0 */
/* Ensures that no address appears in the statuses of two Services that may not share it. An address that a
 * Service has lost is "pending release" until that Service's status has been updated, and the write for the
 * next owner waits until then. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "controller/service/internal.h"

/* Time to wait for another Service's status update before reporting the delay. */
constexpr int RELEASE_WAIT_MS = 10000;
constexpr int EVENT_REPEAT_MS = 600000; /* Interval between further reports of the same delay. */

/* Sets the addresses that the Service has lost but that are still in its status. */
void reconciler_release_set(struct reconciler_item *item, const struct ip *ips, size_t n)
{
        if (ipam_set_pending_release(item->reconciler->conf.ipam, item->key, ips, n))
                reconciler_wake_release_waiters(item->reconciler);
}

static bool stays_in_status(const struct reconciler_item *item, const struct plan *p, const struct ip *ip)
{
        return p ? service_find_ingress(p->ingress, p->n_ingress, ip) != nullptr
                 : ipam_is_assigned(item->reconciler->conf.ipam, item->key, ip);
}

/* True if the cache does not show the last write yet. */
static bool is_write_unobserved(const struct reconciler_item *item)
{
        return item->state == RECONCILER_WRITING || reconciler_item_waits_for(item, RECONCILER_WAIT_OBSERVED);
}

/* Marks as pending release the addresses that are in the Service's status but will not stay there. With a
 * plan, these are the addresses that the plan removes. Without a plan (@p is nullptr), they are the addresses
 * that the Service no longer owns, whether they are already in the status or are just being written. */
void reconciler_release_track(
        struct reconciler_item *item, const struct service *service, const struct plan *p)
{
        const struct service_ingress *v = service ? service->ingress : nullptr;
        bool may_lose_ips = service && (!p || p->ingress_differs);
        size_t n_ingress = may_lose_ips ? service->n_ingress : 0;
        size_t n_written = !p && is_write_unobserved(item) ? item->n_written_ips : 0;
        CLEANUP(freep) struct ip *ips = xcalloc(n_ingress + n_written, sizeof(*ips));
        size_t n = 0;

        for (size_t i = 0; i < n_ingress; i++)
                if (ip_parse_lenient(&ips[n], v[i].ip) == 0 && !stays_in_status(item, p, &ips[n]))
                        n++;
        for (size_t i = 0; i < n_written; i++)
                if (!stays_in_status(item, p, &item->written_ips[i]) &&
                        !service_find_ingress(v, n_ingress, &item->written_ips[i]))
                        ips[n++] = item->written_ips[i];
        reconciler_release_set(item, ips, n);
}

/* Marks the old addresses of all members of a swap (Services that exchange addresses, see
 * ipam_next_swapped()) as pending release, so that no other Service publishes one of them before it is gone
 * from the old status. */
void reconciler_release_track_swapped(struct reconciler *s)
{
        const char *key;

        while ((key = ipam_next_swapped(s->conf.ipam))) {
                struct reconciler_item *item = reconciler_item_find(s, key);

                if (item)
                        reconciler_release_track(item, reconciler_item_service(item), nullptr);
        }
}

/* Updates the pending releases after a successful write. Addresses that are not in the stored status are
 * released. Addresses stay pending if the Service lost them during the write, or if an admission policy put
 * them back. If the response cannot be decoded, the pending releases stay unchanged until the next plan. */
void reconciler_release_on_written(struct reconciler_item *item, const struct writer_response *response)
{
        CLEANUP(object_freep) struct object *stored = nullptr;
        CLEANUP(json_deletep) cJSON *json = nullptr;

        assert(item->state == RECONCILER_WRITING); /* may_remove_ip is valid only in this state. */
        if (item->may_remove_ip &&
                (json_parse(&json, response->text, response->len) < 0 ||
                        service_decode_announced(&stored, json) < 0))
                return;
        reconciler_release_track(item, service_of(stored), nullptr);
}

/* Records a warning event that @ip is still in the status of the Service @blocker_key. Called after a wait of
 * RELEASE_WAIT_MS, and then every EVENT_REPEAT_MS. */
static void record_blocked_event(struct reconciler_item *item, const struct service *service,
        const struct ip *ip, const char *blocker_key)
{
        const struct event_object object = { "v1", "Service", item->ns, item->name, service->meta.uid };
        char text[IP_TEXT_MAX];

        events_record(item->reconciler->conf.events, &object, EVENT_WARNING, "AddressStillShown",
                "%s is assigned to this Service, but is still in the status of Service %s. Check the events "
                "of that Service for why its status cannot be updated",
                ip_format(ip, text), blocker_key);
}

/* True if a chain of Services, each waiting for the next one's status update, leads from @other back to
 * @item. Such cycles result from swaps, so the search ends at the size of the largest swap. */
static bool is_wait_cycle(const struct reconciler_item *item, const struct reconciler_item *other)
{
        for (int i = 0; i < IPAM_SWAP_MAX && other && other != item; i++)
                other = reconciler_item_waits_for(other, RECONCILER_WAIT_RELEASE) ? other->blocked_by
                                                                                  : nullptr;
        return other == item;
}

static void wait_for_release(struct reconciler_item *item, struct reconciler_item *other, uint64_t for_ms)
{
        assert(other != item);
        reconciler_item_wait(item, RECONCILER_WAIT_RELEASE, for_ms);
        item->blocked_by = other;
}

/* Returns the item of another Service whose status still has an address that @p adds, and stores that address
 * in @ret_ip. Returns nullptr if there is none. */
static struct reconciler_item *find_previous_owner(const struct reconciler_item *item,
        const struct service *service, const struct plan *p, struct ip *ret_ip)
{
        struct reconciler *s = item->reconciler;

        for (size_t i = 0; p->ingress_differs && i < p->n_ingress; i++) {
                bool is_added = ip_parse(ret_ip, p->ingress[i].ip) == 0 &&
                        !service_find_ingress(service->ingress, service->n_ingress, ret_ip);
                const char *key =
                        is_added ? ipam_pending_release_owner(s->conf.ipam, ret_ip, item->key) : nullptr;
                struct reconciler_item *other = key ? reconciler_item_find(s, key) : nullptr;

                if (other)
                        return other;
        }
        return nullptr;
}

/* Postpones the write and returns true if an address that the plan adds, or that the Service requests, is
 * still in another Service's status. */
bool reconciler_release_blocks_write(
        struct reconciler_item *item, const struct service *service, const struct plan *p)
{
        struct reconciler *s = item->reconciler;
        uint64_t now_ms = reconciler_now(s),
                 due_ms = item->wait_reason == RECONCILER_WAIT_RELEASE ? item->due_ms
                                                                       : now_ms + RELEASE_WAIT_MS;
        uint64_t left_ms = due_ms - MIN(due_ms, now_ms);
        struct reconciler_item *blocker = p->blocked_by ? reconciler_item_find(s, p->blocked_by) : nullptr;
        struct ip ip;

        /* The wait reason of a waiting item selects its wait list, and must not be reset. */
        assert(item->state == RECONCILER_QUEUED);
        item->wait_reason = RECONCILER_WAIT_TIMEOUT;
        if (blocker && left_ms > 0)
                wait_for_release(item, blocker, left_ms);
        /* The wait has expired. The item stays queued, and its next plan reports that the address is still in
         * the status of @blocker. */
        else if (blocker)
                ipam_set_release_stuck(s->conf.ipam, blocker->key);
        if (blocker)
                return true;
        blocker = find_previous_owner(item, service, p, &ip);
        if (!blocker)
                return false;
        if (is_wait_cycle(item, blocker)) {
                /* Break the deadlock: the next plan clears this Service's status temporarily. */
                ipam_require_status_clear(s->conf.ipam, item->key);
                return true;
        }
        if (left_ms == 0)
                record_blocked_event(item, service, &ip, blocker->key);
        wait_for_release(item, blocker, left_ms ? left_ms : EVENT_REPEAT_MS);
        return true;
}
