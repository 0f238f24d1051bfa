/* SPDX-License-Identifier: Apache-2.0 */
/* Replays test/recordings against the model of MetalLB, and against the speaker's pure code. Each row is a file. */
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "test/lib/literal.h"
#include "test/lib/metallb/subject.h"
#include "test/lib/unit.h"

constexpr int N_NODES = 3;
constexpr int N_STEPS = 100;

static const char *const files[] = { "test/recordings/walk-1.jsonl", "test/recordings/walk-2.jsonl" };
static const char *const nodes[N_NODES] = { "n1", "n2", "n3" };

static struct fixture {
        struct reference_store store;
        struct reference_speaker models[N_NODES];
        struct subject subjects[N_NODES];
} f;

static void apply(struct reference_change change)
{
        for (size_t i = 0; i < N_NODES; i++) {
                reference_reload(&f.models[i], &f.store.now);
                subject_update(&f.subjects[i], &f.store.now, change);
                subject_run(&f.subjects[i], change.kind < REFERENCE_SERVICES);
        }
}

static void setup(void)
{
        char text[128];

        for (size_t i = 0; i < N_NODES; i++) {
                f.models[i] = (struct reference_speaker){ .node = nodes[i] };
                subject_init(&f.subjects[i], nodes[i]);
        }
        for (size_t i = 0; i < N_NODES; i++) {
                (void)snprintf(text, sizeof(text),
                        "{\"metadata\":{\"name\":\"%s\",\"labels\":{\"kubernetes.io/hostname\":\"%s\"}}}",
                        nodes[i], nodes[i]);
                apply(reference_store_put(&f.store, REFERENCE_NODES, literal_json(text)));
        }
}

static void teardown(void)
{
        for (size_t i = 0; i < N_NODES; i++)
                subject_fini(&f.subjects[i]);
        reference_store_fini(&f.store);
}

/* ---- states in the recordings' format ---- */

static void set_entry(cJSON *state, const char *key, const char *value)
{
        cJSON_DeleteItemFromObjectCaseSensitive(state, key);
        cJSON_AddStringToObject(state, key, value);
}

static void add_path(cJSON *state, const char *node, const struct subject_route *route)
{
        CLEANUP(buf_fini) struct buf value = {};
        char key[128], ip[IP_TEXT_MAX];

        if (strcmp(route->peer, "third") == 0)
                return;
        (void)snprintf(key, sizeof(key), "%s %s/%u %s", route->peer, ip_format(&route->prefix.ip, ip),
                route->prefix.len, node);
        for (unsigned rest = route->communities; rest != 0; rest &= rest - 1) {
                const char *text = reference_community_text(rest);

                buf_addf(&value, "%s ", strcmp(text, "65535:65281") == 0 ? "no-export" : text);
        }
        buf_addf(&value, "pref=%u", route->local_pref);
        set_entry(state, key, buf_str(&value));
}

/* The communities of all routes for one prefix and peer are united. */
static void add_paths_of_model(cJSON *state, const struct reference_speaker *model)
{
        struct reference_routes routes;

        reference_list_routes(model, &f.store.now, &routes);
        for (const struct reference_route *r = routes.v; r < routes.v + routes.n; r++) {
                struct subject_route path = { .prefix = r->prefix, .local_pref = r->local_pref };

                for (const struct reference_route *other = routes.v; other < routes.v + routes.n; other++)
                        if (other->peer == r->peer &&
                                memcmp(&other->prefix, &r->prefix, sizeof(r->prefix)) == 0)
                                path.communities |= other->communities;
                (void)snprintf(path.peer, sizeof(path.peer), "%s", reference_name(r->peer));
                add_path(state, model->node, &path);
        }
}

static void add_arp_of_model(cJSON *state, const struct reference_speaker *model)
{
        char key[128], text[IP_TEXT_MAX];

        REFERENCE_FOREACH (service, &f.store.now, REFERENCE_SERVICES) {
                const struct ip ip = reference_service_ip(service);

                (void)snprintf(key, sizeof(key), "arp %s %s", ip_format(&ip, text), model->node);
                if (reference_replies_to_arp(model, &f.store.now, service))
                        set_entry(state, key, "");
        }
}

static void add_model(cJSON *state, size_t node)
{
        add_paths_of_model(state, &f.models[node]);
        add_arp_of_model(state, &f.models[node]);
}

/* Layer 2 is no part of the subject, so the model fills it in. */
static void add_subject(cJSON *state, size_t node)
{
        subject_settle(&f.subjects[node]);
        for (size_t i = 0; i < f.subjects[node].n_sent; i++)
                add_path(state, nodes[node], &f.subjects[node].sent[i]);
        add_arp_of_model(state, &f.models[node]);
}

/* ---- replaying ---- */

static void expect_entries(const cJSON *of, const cJSON *in, int step, const char *problem)
{
        const cJSON *entry;

        cJSON_ArrayForEach (entry, of)
                if (!cJSON_Compare(entry, cJSON_GetObjectItemCaseSensitive(in, entry->string), true))
                        ck_abort_msg("step %d: \"%s\" with \"%s\" is %s", step, entry->string,
                                entry->valuestring, problem);
}

static void replay_step(int number, const char *line, void (*add_node)(cJSON *state, size_t node))
{
        CLEANUP(json_deletep) cJSON *step = literal_json(line), *state = cJSON_CreateObject();
        const cJSON *request;
        bool is_stale = false;

        cJSON_ArrayForEach (request, json_at(step, "requests"))
                apply(reference_store_request(&f.store, request));
        for (size_t i = 0; i < N_NODES; i++) {
                add_node(state, i);
                is_stale |= f.models[i].is_stale;
        }
        expect_entries(json_at(step, "state"), state, number, "missing");
        expect_entries(state, json_at(step, "state"), number, "not in the recording");
        ck_assert_msg(is_stale == (bool)cJSON_IsTrue(json_at(step, "has_invalid_object")),
                "step %d: the validity differs", number);
}

static void replay(const char *path, void (*add_node)(cJSON *state, size_t node))
{
        FILE *file = fopen(path, "re");
        CLEANUP(freep) char *line = nullptr;
        size_t size = 0;
        int n = 0;

        ck_assert_ptr_nonnull(file);
        while (getline(&line, &size, file) > 0)
                replay_step(n++, line, add_node);
        ck_assert_int_eq(fclose(file), 0);
        ck_assert_int_ge(n, N_STEPS);
}

TEST(model_reproduces_the_recording, .rows = ARRAY_LEN(files))
{
        replay(files[_i], add_model);
}

TEST(speaker_reproduces_the_recorded_routes, .rows = ARRAY_LEN(files))
{
        replay(files[_i], add_subject);
}

UNIT_MAIN(.setup = setup, .teardown = teardown, .timeout_s = 60);
