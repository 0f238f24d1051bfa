/* SPDX-License-Identifier: Apache-2.0 */
/* Takes and compares snapshots of the interfaces that the dataplane uses. */
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "speaker/layer2/dataplane/ifaces.h"
#include "speaker/layer2/net/eth.h"

static void copy_identity(struct link_state_iface *out, const struct linktab_link *l)
{
        memcpy(out->name, l->name, sizeof(out->name));
        memcpy(out->mac, l->mac, sizeof(out->mac));
        out->index = l->index;
}

static enum link_state link_state_of(const struct dataplane_iface_family *fam)
{
        if (!fam->iface->running)
                return LINK_STATE_NO_CARRIER;
        if (fam->failed)
                return LINK_STATE_NO_SOCKET;
        return iface_can_send(fam) ? LINK_STATE_USABLE : LINK_STATE_UNKNOWN;
}

/* Copies the distinct subnets of the link's addresses to @to, and returns their number. */
static size_t copy_subnets(struct ip_prefix *to, const struct linktab_link *l)
{
        size_t n = 0;

        for (size_t i = 0; i < l->n_addrs; i++) {
                size_t k = 0;

                while (k < n && memcmp(&to[k], &l->addrs[i].subnet, sizeof(*to)) != 0)
                        k++;
                if (k == n)
                        to[n++] = l->addrs[i].subnet;
        }
        return n;
}

static void fill_link_state(
        struct link_state_iface *out, const struct dataplane_iface *iface, struct ip_prefix **subnet_buf)
{
        copy_identity(out, iface->link);
        out->up = iface->running && !iface->family[FAMILY_V4].failed && !iface->family[FAMILY_V6].failed;
        out->in_vrf = iface->in_vrf;
        out->arp = link_state_of(&iface->family[FAMILY_V4]);
        out->ndp = link_state_of(&iface->family[FAMILY_V6]);
        out->subnets = *subnet_buf;
        out->n_subnets = copy_subnets(*subnet_buf, iface->link);
        *subnet_buf += out->n_subnets;
}

/* Interfaces that have only link-local addresses, typically those of containers and virtual machines, are
 * listed last. They are then the first to be omitted when the node metadata cannot hold every link. */
struct dataplane_link_list *link_list_new(const struct dataplane_ifaces *t)
{
        const struct linktab *tab = netlink_monitor_table(t->links);
        size_t subnets = 0, n = t->n, size;
        struct dataplane_link_list *list;
        struct ip_prefix *next;

        for (size_t i = 0; i < t->n; i++)
                subnets += t->v[i]->link->n_addrs;
        for (size_t i = 0; tab && i < linktab_count(tab); i++)
                n += linktab_bond_may_use_mac(tab, linktab_at(tab, i));
        size = sizeof(*list) + n * sizeof(struct link_state_iface);
        list = xcalloc(1, size + subnets * sizeof(struct ip_prefix));
        list->v = (struct link_state_iface *)(void *)(list + 1);
        next = (struct ip_prefix *)(void *)((char *)list + size);
        for (int own = 1; own >= 0; own--)
                for (size_t i = 0; i < t->n; i++)
                        if (linktab_has_own_subnet(t->v[i]->link) == own)
                                fill_link_state(&list->v[list->n++], t->v[i], &next);
        list->n_all = list->n;
        for (size_t i = 0; tab && i < linktab_count(tab); i++)
                if (linktab_bond_may_use_mac(tab, linktab_at(tab, i)))
                        copy_identity(&list->v[list->n_all++], linktab_at(tab, i));
        return list;
}

bool link_list_equal(const struct dataplane_link_list *a, const struct dataplane_link_list *b)
{
        if (a->n != b->n || a->n_all != b->n_all)
                return false;
        for (size_t i = 0; i < a->n_all; i++) {
                const struct link_state_iface *x = &a->v[i], *y = &b->v[i];

                if (strcmp(x->name, y->name) != 0 || !eth_mac_equal(x->mac, y->mac) || x->index != y->index ||
                        x->up != y->up || x->in_vrf != y->in_vrf || x->arp != y->arp || x->ndp != y->ndp ||
                        x->n_subnets != y->n_subnets)
                        return false;
                for (size_t k = 0; k < x->n_subnets; k++)
                        if (x->subnets[k].len != y->subnets[k].len ||
                                !ip_equal(&x->subnets[k].ip, &y->subnets[k].ip))
                                return false;
        }
        return true;
}
