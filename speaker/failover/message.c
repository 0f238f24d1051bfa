/* SPDX-License-Identifier: Apache-2.0 */
/* Implements message.h. Pure: no I/O, clock or logging. */
#include "speaker/failover/message.h"

#include <errno.h>
#include <string.h>

#define MAGIC UINT64_C(0x6d6c624f01) /* "mlbO" and the version */

static void put(uint8_t **at, uint64_t value, size_t size)
{
        while (size-- > 0)
                *(*at)++ = (uint8_t)(value >> 8 * size);
}

size_t ownership_encode(uint8_t out[static OWNERSHIP_MESSAGE_MAX], const struct ownership_message *m)
{
        size_t name = strlen(m->node);
        uint8_t *at = out;

        assert(m->n_entries <= OWNERSHIP_ENTRIES_MAX);
        put(&at, MAGIC, 5);
        put(&at, m->flags, 1);
        put(&at, m->session, 8);
        put(&at, m->stamp, 8);
        put(&at, m->echo, 8);
        put(&at, m->about, 8);
        put(&at, m->about_age, 2);
        put(&at, name, 1);
        at = mempcpy(at, m->node, name);
        put(&at, m->n_entries, 1);
        for (const struct ownership_entry *e = m->entries; e < m->entries + m->n_entries; e++) {
                put(&at, e->ip.family, 1);
                at = mempcpy(at, e->ip.b, ip_bits(&e->ip) / 8);
                put(&at, e->role, 1);
                put(&at, e->fitness, 1);
                put(&at, e->flags, 1);
                put(&at, e->epoch, 4);
                at = mempcpy(at, e->mac, 6);
        }
        return (size_t)(at - out);
}

struct ownership_reader {
        const uint8_t *p;
        size_t left;
        bool bad;
};

static void get_bytes(struct ownership_reader *r, void *to, size_t size)
{
        r->bad |= size > r->left;
        if (r->bad)
                return;
        memcpy(to, r->p, size);
        r->p += size;
        r->left -= size;
}

static uint64_t get(struct ownership_reader *r, size_t size)
{
        uint8_t bytes[8] = { 0 };
        uint64_t value = 0;

        get_bytes(r, bytes, size);
        for (size_t i = 0; i < size; i++)
                value = value << 8 | bytes[i];
        return value;
}

int ownership_decode(struct ownership_message *ret, const uint8_t *bytes, size_t n)
{
        struct ownership_reader r = { bytes, n, false };
        size_t name;

        memset(ret, 0, sizeof(*ret));
        if (get(&r, 5) != MAGIC)
                return -EBADMSG;
        ret->flags = (uint8_t)get(&r, 1);
        ret->session = get(&r, 8);
        ret->stamp = get(&r, 8);
        ret->echo = get(&r, 8);
        ret->about = get(&r, 8);
        ret->about_age = (uint16_t)get(&r, 2);
        name = (size_t)get(&r, 1);
        if (name == 0 || name > OWNERSHIP_NAME_MAX)
                return -EBADMSG;
        get_bytes(&r, ret->node, name);
        ret->n_entries = (size_t)get(&r, 1);
        if (strlen(ret->node) != name || ret->n_entries > OWNERSHIP_ENTRIES_MAX)
                return -EBADMSG;
        for (struct ownership_entry *e = ret->entries; e < ret->entries + ret->n_entries; e++) {
                e->ip.family = (uint8_t)get(&r, 1);
                if (e->ip.family != IP_V4 && e->ip.family != IP_V6)
                        return -EBADMSG;
                get_bytes(&r, e->ip.b, ip_bits(&e->ip) / 8);
                e->role = (uint8_t)get(&r, 1);
                e->fitness = (uint8_t)get(&r, 1);
                e->flags = (uint8_t)get(&r, 1);
                e->epoch = (uint32_t)get(&r, 4);
                get_bytes(&r, e->mac, 6);
                r.bad |= e->role >= OWNERSHIP_N_ROLES || e->fitness >= FITNESS_N;
        }
        return r.bad ? -EBADMSG : 0;
}
