/* SPDX-License-Identifier: Apache-2.0 */
/* Implements sharing.h. */
#include "speaker/bgp/transport/sharing.h"

#include <stdlib.h>

#include "common/base/alloc.h"

constexpr size_t NO_USER = SIZE_MAX;

static struct bgp_shared_session *find_sharable(
        const struct bgp_sharing *all, const struct bgp_settings *settings)
{
        for (struct bgp_shared_session *s = LIST_FIRST(all); s; s = LIST_NEXT(s, link))
                if (bgp_settings_can_share(&s->settings, settings))
                        return s;
        return nullptr;
}

static struct bgp_shared_session *find_or_add(struct bgp_sharing *all, const struct bgp_settings *settings)
{
        struct bgp_shared_session *s = find_sharable(all, settings);

        if (s)
                return s;
        for (s = LIST_FIRST(all); s; s = LIST_NEXT(s, link)) {
                const bool can_change =
                        s->first_user == NO_USER && bgp_settings_same_ends(&s->settings, settings);

                if (can_change)
                        return s;
        }
        s = xcalloc(1, sizeof(*s));
        s->first_user = NO_USER;
        LIST_INSERT_HEAD(all, s, link);
        return s;
}

static void use(const struct bgp_sharing_user *user, size_t index)
{
        if (user->session->first_user < index)
                return;
        user->session->first_user = index;
        user->session->settings = user->settings;
}

static void remove_unused(struct bgp_sharing *all)
{
        for (struct bgp_shared_session *s = LIST_FIRST(all), *next; s; s = next) {
                next = LIST_NEXT(s, link);
                if (s->first_user != NO_USER)
                        continue;
                bgp_thread_remove_peer(s->handle);
                LIST_REMOVE(s, link);
                free(s);
        }
}

static void pass_settings(struct bgp_sharing *all, struct bgp_thread *thread)
{
        for (struct bgp_shared_session *s = LIST_FIRST(all); s; s = LIST_NEXT(s, link)) {
                if (s->handle)
                        bgp_thread_update_peer(s->handle, &s->settings);
                else
                        s->handle = bgp_thread_add_peer(thread, &s->settings, s);
        }
}

static void yield_to_successor(
        struct bgp_sharing_user *deleted, const struct bgp_sharing_user *users, size_t n)
{
        for (const struct bgp_sharing_user *u = users; u < users + n; u++) {
                const bool succeeds = u->wants_session && !u->is_deleted &&
                        bgp_settings_same_ends(&u->settings, &deleted->settings);

                if (succeeds)
                        deleted->settings = u->settings;
        }
}

/* The sessions that fit as they are come first, so that no other settings reset them. */
void bgp_sharing_assign(
        struct bgp_sharing *all, struct bgp_thread *thread, struct bgp_sharing_user *users, size_t n)
{
        for (struct bgp_shared_session *s = LIST_FIRST(all); s; s = LIST_NEXT(s, link))
                s->first_user = NO_USER;
        for (size_t i = 0; i < n; i++) {
                if (users[i].is_deleted)
                        yield_to_successor(&users[i], users, n);
                users[i].session = users[i].wants_session ? find_sharable(all, &users[i].settings) : nullptr;
                if (users[i].session)
                        use(&users[i], i);
        }
        for (size_t i = 0; i < n; i++) {
                if (!users[i].wants_session)
                        continue;
                users[i].session = find_or_add(all, &users[i].settings);
                use(&users[i], i);
        }
        remove_unused(all);
        pass_settings(all, thread);
}

void bgp_sharing_set_complete(const struct bgp_sharing *all)
{
        for (const struct bgp_shared_session *s = LIST_FIRST(all); s; s = LIST_NEXT(s, link))
                bgp_thread_set_complete(s->handle);
}

void bgp_sharing_fini(struct bgp_sharing *all)
{
        for (struct bgp_shared_session *s = LIST_FIRST(all), *next; s; s = next) {
                next = LIST_NEXT(s, link);
                free(s);
        }
        LIST_INIT(all);
}
