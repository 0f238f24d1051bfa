/* SPDX-License-Identifier: Apache-2.0 */
/* Implements sources.h. */
#include "speaker/bgp/control/sources.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/bgp/decide.h"
#include "common/runtime/log.h"

struct bgp_secret_watch {
        struct tree_node node;
        struct bgp_watch watch;
        bool is_used;
        char name[];
};

static const struct {
        object_decode_fn decode;
        const char *effect; /* Of a list that cannot be read. */
} kinds[BGPCONF_N_KINDS] = {
        [BGPCONF_COMMUNITIES] = { community_decode, "ignores BGPAdvertisements that use an alias" },
        [BGPCONF_PROFILES] = { bfdprofile_decode, "ignores BGPPeers that use BFD" },
        [BGPCONF_ADVS] = { bgpadv_decode, "announces nothing by BGP" },
        [BGPCONF_PEERS] = { bgppeer_decode_with_password, "announces nothing by BGP" },
};

/* ---- one watch ---- */

static void open_list(struct bgp_sources *s, enum bgpconf_kind kind);

static bool is_listed(const struct bgp_watch *w)
{
        return w->informer && informer_is_synced(w->informer);
}

static bool is_refused_for_good(const struct bgp_watch *w)
{
        return w->error == ERR_DENIED || w->error == ERR_MISSING;
}

static bool is_refused(const struct bgp_watch *w)
{
        return is_refused_for_good(w) || w->error == -EAGAIN;
}

/* Once a list is cached, an outage of the API server is the control loop's to report. */
static bool has_problem(const struct bgp_watch *w)
{
        return is_listed(w) ? is_refused_for_good(w) : w->error < 0;
}

static void notify(void *ctx)
{
        struct bgp_sources *s = ((struct bgp_watch *)ctx)->sources;

        s->has_changed = true;
        control_schedule(s->host->control);
}

static void on_change(void *ctx, const struct object *, const struct object *)
{
        struct bgp_watch *w = ctx;

        /* The first object of all is a BGPPeer, which makes the other lists necessary. */
        for (enum bgpconf_kind kind = 0; kind < BGPCONF_N_KINDS; kind++)
                open_list(w->sources, kind);
        notify(w);
}

static void on_state(void *ctx, bool, int code, const char *)
{
        struct bgp_watch *w = ctx;
        const bool had_problem = has_problem(w);

        w->error = code;
        if (had_problem || has_problem(w))
                notify(w);
}

static void on_bad_object(void *ctx, const char *ns, const char *name, const char *message)
{
        const struct bgp_watch *w = ctx;

        informer_set_report_bad_object(w->sources->host->informers, w->type, ns, name, message);
}

/* Watches the object @name, or all objects if @name is nullptr. */
static void open_watch(struct bgp_watch *w, object_decode_fn decode, const char *name)
{
        const struct control_host *host = w->sources->host;

        w->error = informer_new(&w->informer, host->kube,
                &(struct informer_conf){ .type = w->type,
                        .ns = host->ns,
                        .query = name ? INFORMER_BY_NAME : nullptr,
                        .query_value = name,
                        .decode = decode,
                        .on_change = on_change,
                        .on_synced = notify,
                        .on_state = on_state,
                        .debounce_denials = true,
                        .on_bad_object = on_bad_object,
                        .ctx = w });
}

static void close_watch(struct bgp_watch *w)
{
        if (w->informer)
                informer_close(TAKE(w->informer), nullptr, nullptr);
}

/* ---- Secrets ---- */

static struct bgp_secret_watch *secret_at(struct tree_node *node)
{
        return container_of(node, struct bgp_secret_watch, node);
}

static int compare_name(const void *name, struct tree_node *node)
{
        return strcmp(name, secret_at(node)->name);
}

static int compare_secrets(struct tree_node *a, struct tree_node *b)
{
        return compare_name(secret_at(a)->name, b);
}

static struct bgp_secret_watch *open_secret(struct bgp_sources *s, const char *name)
{
        const size_t size = strlen(name) + 1;
        struct bgp_secret_watch *secret = xcalloc(1, sizeof(*secret) + size);

        memcpy(secret->name, name, size);
        (void)tree_insert(&s->secrets, &secret->node, compare_secrets); /* The name is not in the tree. */
        secret->watch = (struct bgp_watch){ .sources = s, .type = &resource_secrets };
        open_watch(&secret->watch, bgppeer_secret_decode, name);
        return secret;
}

/* Finds or starts the watch of a Secret. Returns nullptr if that would exceed one for each possible peer. */
static struct bgp_secret_watch *use_secret(struct bgp_sources *s, const char *name)
{
        struct tree_node *node = tree_find(&s->secrets, name, compare_name);
        const bool is_used = node && secret_at(node)->is_used;
        struct bgp_secret_watch *secret;

        if (is_used)
                return secret_at(node);
        if (s->n_used_secrets == BGPCONF_NODE_PEERS_MAX)
                return nullptr;
        s->n_used_secrets++;
        secret = node ? secret_at(node) : open_secret(s, name);
        secret->is_used = true;
        return secret;
}

static int find_secret(void *ctx, const struct bgppeer *peer, const struct bgppeer_secret **ret)
{
        static const struct bgppeer_secret over_limit = {
                .password = "",
                .error = "is not read, because too many BGPPeers select this node; narrow their nodeSelectors"
        };
        struct bgp_sources *s = ctx;
        struct bgp_secret_watch *secret;

        *ret = nullptr;
        if (!inventory_selects_own_node(view_inventory(s->host->view), &peer->node_selectors))
                return 0;
        secret = use_secret(s, peer->secret);
        if (!secret) {
                *ret = &over_limit;
                return 0;
        }
        if (!is_listed(&secret->watch))
                return is_refused(&secret->watch) ? ERR_DENIED : -EAGAIN;
        *ret = bgppeer_secret_of(informer_get(secret->watch.informer, s->host->ns, peer->secret));
        return *ret ? 0 : ERR_MISSING;
}

/* Stops watching the Secrets that find_secret() has not been asked for since the last call. */
static void close_unused_secrets(struct bgp_sources *s)
{
        s->n_used_secrets = 0;
        for (struct tree_node *node = tree_first(&s->secrets), *next; node; node = next) {
                struct bgp_secret_watch *secret = secret_at(node);

                next = tree_next(node);
                if (secret->is_used) {
                        secret->is_used = false;
                        continue;
                }
                tree_remove(&s->secrets, node);
                close_watch(&secret->watch);
                free(secret);
        }
}

/* ---- the four lists ---- */

static void open_list(struct bgp_sources *s, enum bgpconf_kind kind)
{
        struct bgp_watch *w = &s->lists[kind];

        if (w->informer)
                return;
        *w = (struct bgp_watch){ .sources = s, .type = bgpconf_resource(kind) };
        open_watch(w, kinds[kind].decode, nullptr);
}

void bgp_sources_open(struct bgp_sources *s, const struct control_host *host)
{
        *s = (struct bgp_sources){ .host = host };
        open_list(s, BGPCONF_PEERS);
}

void bgp_sources_close(struct bgp_sources *s)
{
        for (size_t i = 0; i < BGPCONF_N_KINDS; i++)
                close_watch(&s->lists[i]);
        close_unused_secrets(s);
}

static enum bgp_sources_state state_of(const struct bgp_watch *w)
{
        if (!w->informer)
                return BGP_SOURCES_UNUSED;
        if (is_listed(w))
                return BGP_SOURCES_COMPLETE;
        if (is_refused_for_good(w))
                return BGP_SOURCES_COMPLETE;
        return is_refused(w) ? BGP_SOURCES_PARTIAL : BGP_SOURCES_LISTING;
}

enum bgp_sources_state bgp_sources_state(const struct bgp_sources *s)
{
        enum bgp_sources_state least = BGP_SOURCES_COMPLETE;

        for (size_t i = 0; i < BGPCONF_N_KINDS; i++) {
                const enum bgp_sources_state state = state_of(&s->lists[i]);

                least = MIN(least, state);
        }
        return least;
}

bool bgp_sources_is_refused(const struct bgp_sources *s)
{
        for (size_t i = 0; i < BGPCONF_N_KINDS; i++)
                if (is_refused(&s->lists[i]))
                        return true;
        return false;
}

bool bgp_sources_is_listed(const struct bgp_sources *s, enum bgpconf_kind kind)
{
        return is_listed(&s->lists[kind]);
}

static void report_list(struct bgp_watch *w, const char *effect, struct buf *problem)
{
        /* The speaker's other lists have been granted, so a denial most likely comes from the role. */
        const char *fix = kube_error_hint(w->error == -EAGAIN ? ERR_DENIED : w->error);

        if (!has_problem(w)) {
                if (w->is_logged)
                        log_info("a BGP resource can be read now", F_STR("resource", w->type->plural));
                w->is_logged = false;
                return;
        }
        if (!w->is_logged)
                log_warn("cannot read a BGP resource; layer 2 is not affected",
                        F_STR("resource", w->type->plural), F_STR("effect", effect), F_STR("mend", fix));
        w->is_logged = true;
        buf_addf(problem, "%sthe speaker cannot read %s, so it %s; %s", problem->len > 0 ? "; " : "",
                w->type->plural, effect, fix);
}

void bgp_sources_report_problem(struct bgp_sources *s, struct buf *problem)
{
        for (size_t i = BGPCONF_N_KINDS; i-- > 0;) /* The worst problem comes first. */
                report_list(&s->lists[i], is_listed(&s->lists[i]) ? "misses their changes" : kinds[i].effect,
                        problem);
}

struct bgpconf *bgp_sources_resolve(struct bgp_sources *s, const struct bgpconf *previous)
{
        struct bgpconf_input in = { .inventory = inventory_tables(view_inventory(s->host->view)),
                .find_secret = find_secret,
                .ctx = s,
                .delays_deletions = true,
                .now_ms = uv_now(s->host->loop) };
        const struct object **objects[BGPCONF_N_KINDS];
        struct bgpconf *conf;

        for (size_t i = 0; i < BGPCONF_N_KINDS; i++) {
                objects[i] = informer_list(
                        is_listed(&s->lists[i]) ? s->lists[i].informer : nullptr, &in.lists[i].n);
                in.lists[i].v = objects[i];
        }
        conf = bgpconf_new(&in, previous);
        close_unused_secrets(s);
        for (size_t i = 0; i < BGPCONF_N_KINDS; i++)
                free(objects[i]);
        return conf;
}
