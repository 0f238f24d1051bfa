/* SPDX-License-Identifier: Apache-2.0 */
/* Implements message.h. Pure: no I/O, clock or logging. */
#include "speaker/layer2/failover/message.h"

#include <errno.h>
#include <string.h>

constexpr uint64_t MAGIC = 0x6d6c624f01; /* "mlbO" and the version */
constexpr int TRAILER_FORMAT = 2;
constexpr int OWNER_FIXED_LEN = 15; /* An owner without its address and name. */

static void put(uint8_t **at, uint64_t value, size_t size)
{
        while (size-- > 0)
                *(*at)++ = (uint8_t)(value >> 8 * size);
}

static size_t address_len(const struct ip *ip)
{
        return ip->family == IP_NONE ? 0 : ip_bits(ip) / 8;
}

static void put_name(uint8_t **at, const char *name)
{
        put(at, strlen(name), 1);
        *at = mempcpy(*at, name, strlen(name));
}

static bool has_high_flags(const struct ownership_message *m)
{
        for (size_t i = 0; i < m->n_entries; i++)
                if (m->entries[i].flags > UINT8_MAX)
                        return true;
        return false;
}

static void put_trailer(uint8_t **at, const uint8_t *end, const struct ownership_message *m)
{
        const size_t room = (size_t)(end - *at);
        const size_t n_flags = has_high_flags(m) && 2 + m->n_entries <= room ? m->n_entries : 0;
        size_t n = 0, len = 2 + n_flags;

        for (; n < m->n_owners; n++) {
                len += OWNER_FIXED_LEN + address_len(&m->owners[n].ip) + strlen(m->owners[n].node);
                if (len > room)
                        break;
        }
        if (n + n_flags == 0)
                return;
        put(at, TRAILER_FORMAT, 1);
        put(at, n, 1);
        for (const struct ownership_owner *o = m->owners; o < m->owners + n; o++) {
                put(at, o->entries, 4);
                put(at, o->flags, 1);
                *at = mempcpy(*at, o->mac, 6);
                put(at, o->ip.family, 1);
                *at = mempcpy(*at, o->ip.b, address_len(&o->ip));
                put(at, o->port, 2);
                put_name(at, o->node);
        }
        for (size_t i = 0; i < n_flags; i++)
                put(at, m->entries[i].flags >> 8, 1);
}

size_t ownership_encode(uint8_t out[static OWNERSHIP_MESSAGE_MAX], const struct ownership_message *m)
{
        uint8_t *at = out;

        assert(m->n_entries <= OWNERSHIP_ENTRIES_MAX);
        put(&at, MAGIC, 5);
        put(&at, m->flags, 1);
        put(&at, m->session, 8);
        put(&at, m->stamp, 8);
        put(&at, m->echo, 8);
        put(&at, m->about, 8);
        put(&at, m->about_age, 2);
        put_name(&at, m->node);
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
        put_trailer(&at, out + OWNERSHIP_MESSAGE_MAX, m);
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
        uint8_t bytes[8] = {};
        uint64_t value = 0;

        get_bytes(r, bytes, size);
        for (size_t i = 0; i < size; i++)
                value = value << 8 | bytes[i];
        return value;
}

static void get_name(struct ownership_reader *r, char name[static OWNERSHIP_NAME_MAX + 1])
{
        const size_t len = (size_t)get(r, 1);

        r->bad |= len == 0 || len > OWNERSHIP_NAME_MAX;
        get_bytes(r, name, len);
        r->bad |= strlen(name) != len;
}

static void get_address(struct ownership_reader *r, struct ip *ip)
{
        ip->family = (enum ip_family)get(r, 1);
        r->bad |= ip->family != IP_NONE && ip->family != IP_V4 && ip->family != IP_V6;
        get_bytes(r, ip->b, address_len(ip));
}

static void get_entry(struct ownership_reader *r, struct ownership_entry *e)
{
        get_address(r, &e->ip);
        e->role = (uint8_t)get(r, 1);
        e->fitness = (uint8_t)get(r, 1);
        e->flags = (uint8_t)get(r, 1);
        e->epoch = (uint32_t)get(r, 4);
        get_bytes(r, e->mac, 6);
        r->bad |= e->ip.family == IP_NONE || e->role >= OWNERSHIP_N_ROLES || e->fitness >= FITNESS_N;
}

/* Ignores trailing bytes that are not a whole trailer. */
static void get_trailer(struct ownership_reader *r, struct ownership_message *m)
{
        size_t n;

        if (get(r, 1) != TRAILER_FORMAT)
                return;
        n = (size_t)get(r, 1);
        if (n > OWNERSHIP_OWNERS_MAX)
                return;
        for (struct ownership_owner *o = m->owners; o < m->owners + n; o++) {
                o->entries = (uint32_t)get(r, 4);
                o->flags = (uint8_t)get(r, 1);
                get_bytes(r, o->mac, 6);
                get_address(r, &o->ip);
                o->port = (uint16_t)get(r, 2);
                get_name(r, o->node);
        }
        if (r->bad)
                return;
        m->n_owners = n;
        if (r->left < m->n_entries)
                return;
        for (size_t i = 0; i < m->n_entries; i++)
                m->entries[i].flags |= (uint16_t)(get(r, 1) << 8);
}

int ownership_decode(struct ownership_message *ret, const uint8_t *bytes, size_t n)
{
        struct ownership_reader r = { bytes, MIN(n, (size_t)OWNERSHIP_MESSAGE_MAX), false };

        memset(ret, 0, sizeof(*ret));
        if (get(&r, 5) != MAGIC)
                return -EBADMSG;
        ret->flags = (uint8_t)get(&r, 1);
        ret->session = get(&r, 8);
        ret->stamp = get(&r, 8);
        ret->echo = get(&r, 8);
        ret->about = get(&r, 8);
        ret->about_age = (uint16_t)get(&r, 2);
        get_name(&r, ret->node);
        ret->n_entries = (size_t)get(&r, 1);
        if (ret->n_entries > OWNERSHIP_ENTRIES_MAX)
                return -EBADMSG;
        for (size_t i = 0; i < ret->n_entries; i++)
                get_entry(&r, &ret->entries[i]);
        if (r.bad)
                return -EBADMSG;
        get_trailer(&r, ret);
        return 0;
}
