/* SPDX-License-Identifier: Apache-2.0 */
/* Tests what the speaker Pods prove, from their JSON. */
#include "speaker/control/pod_proof.h"

#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

#define DELETING       ",'deletionTimestamp':'2026-01-01T00:00:00Z'"
#define RUNNING        "'state':{'running':{}}"
#define TERMINATED     "'state':{'terminated':{'exitCode':137}}"
#define WAITING(why)   "'state':{'waiting':{'reason':'" why "'}}"
#define HAS_ENDED_ONCE ",'lastState':{'terminated':{}}"
constexpr int STARTED_S = 1767225600; /* 2026-01-01 */
#define POD(uid, year, meta, phase, state) \
        "{'metadata':{'name':'p','uid':'" uid "','creationTimestamp':'" year "-01-01T00:00:00Z'" meta "}," \
        "'spec':{'containers':[{'name':'speaker'}]},'status':{'phase':'" phase "'," \
        "'startTime':'2026-01-01T00:00:00Z','containerStatuses':[{'name':'speaker'," state "}]}}"
#define PLAIN(uid, meta) POD(uid, "2020", meta, "Running", RUNNING)

struct decoded {
        struct object *objects[2];
        const struct pod *pods[2];
        size_t n;
};

static void decoded_fini(struct decoded *d)
{
        for (size_t i = 0; i < d->n; i++)
                (void)object_free(d->objects[i]);
}

static struct decoded decode(const char *first, const char *second)
{
        const char *const texts[] = { first, second, nullptr };
        struct decoded d = {};

        for (; texts[d.n]; d.n++) {
                d.objects[d.n] = object_from(pod_decode, "%s", texts[d.n]);
                d.pods[d.n] = pod_of(d.objects[d.n]);
        }
        return d;
}

static const struct {
        const char *containers, *statuses;
        enum pod_container_state state;
        uint32_t restarts;
} containers[] = {
        { "{'name':'speaker'}", "", POD_CONTAINER_UNKNOWN, 0 },
        { "{'name':'speaker'}", "{'name':'speaker','restartCount':2," RUNNING HAS_ENDED_ONCE "}",
                POD_CONTAINER_RUNNING, 2 },
        { "{'name':'speaker'}", "{'name':'speaker','restartCount':-1," TERMINATED "}", POD_CONTAINER_ENDED,
                0 },
        { "{'name':'speaker'}", "{'name':'speaker'," WAITING("CrashLoopBackOff") HAS_ENDED_ONCE "}",
                POD_CONTAINER_ENDED, 0 },
        { "{'name':'speaker'}", "{'name':'speaker'" HAS_ENDED_ONCE "}", POD_CONTAINER_UNKNOWN, 0 },
        { "{'name':'speaker'}", "{'name':'speaker'," WAITING("ImagePullBackOff") "}", POD_CONTAINER_UNKNOWN,
                0 },
        { "{'name':'speaker'}", "{'name':'speaker'," WAITING("ContainerCreating") "}", POD_CONTAINER_CREATING,
                0 },
        { "{'name':'speaker'}", "{'name':'speaker'," WAITING("PodInitializing") "}", POD_CONTAINER_CREATING,
                0 },
        { "{'name':'frr'},{'name':'speaker'}",
                "{'name':'frr','restartCount':7," TERMINATED "},{'name':'speaker'," RUNNING "}",
                POD_CONTAINER_RUNNING, 0 },
        { "{'name':'metallb-speaker'},{'name':'frr'}",
                "{'name':'frr'," RUNNING "},{'name':'metallb-speaker'," TERMINATED "}", POD_CONTAINER_ENDED,
                0 },
};

TEST(state_is_that_of_the_speakers_container, .rows = ARRAY_LEN(containers))
{
        CLEANUP(object_freep)
        struct object *o = object_from(pod_decode,
                "{'metadata':{'name':'p'},'spec':{'containers':[%s]},'status':{'containerStatuses':[%s]}}",
                containers[_i].containers, containers[_i].statuses);

        ck_assert_int_eq(pod_of(o)->state, containers[_i].state);
        ck_assert_uint_eq(pod_of(o)->restart_count, containers[_i].restarts);
}

static const struct {
        const char *own_uid, *first, *second;
        bool deleted;
} deletions[] = {
        { "a", PLAIN("a", ""), nullptr, false },
        { "a", PLAIN("a", DELETING), nullptr, true },
        { "a", nullptr, nullptr, true },
        { "a", PLAIN("b", ""), nullptr, true },
        { "a", PLAIN("b", DELETING), PLAIN("a", ""), false },
        { nullptr, nullptr, nullptr, false },
        { nullptr, PLAIN("a", ""), nullptr, false },
        { nullptr, PLAIN("a", DELETING), nullptr, true },
        { nullptr, PLAIN("a", DELETING), PLAIN("b", ""), false },
};

TEST(deletion_needs_proof, .rows = ARRAY_LEN(deletions))
{
        CLEANUP(decoded_fini) struct decoded d = decode(deletions[_i].first, deletions[_i].second);

        ck_assert_int_eq(pod_proof_is_deleted(d.pods, d.n, deletions[_i].own_uid), deletions[_i].deleted);
}

static const struct {
        const char *wanted, *other;
} pairs[] = {
        { POD("a", "2020", "", "Running", TERMINATED), POD("b", "2021", "", "Running", RUNNING) },
        { POD("a", "2021", "", "Running", RUNNING),
                POD("b", "2020", "", "Pending", WAITING("ErrImagePull")) },
        { POD("a", "2020", DELETING, "Failed", TERMINATED), POD("b", "2021", "", "Running", RUNNING) },
        { POD("a", "2021", "", "Running", RUNNING), POD("b", "2020", "", "Failed", TERMINATED) },
        { POD("a", "2021", "", "Running", RUNNING), POD("b", "2020", "", "Succeeded", TERMINATED) },
        { POD("a", "2021", "", "Failed", TERMINATED),
                POD("b", "2020", "", "Pending", WAITING("ErrImagePull")) },
};

TEST(last_speaker_is_the_older_pod_that_ran, .rows = ARRAY_LEN(pairs))
{
        CLEANUP(decoded_fini) struct decoded d = decode(pairs[_i].wanted, pairs[_i].other);
        const struct pod *const reversed[] = { d.pods[1], d.pods[0] };

        ck_assert_ptr_eq(pod_proof_last_speaker(d.pods, 2), d.pods[0]);
        ck_assert_ptr_eq(pod_proof_last_speaker(reversed, 2), d.pods[0]);
        ck_assert_ptr_null(pod_proof_last_speaker(d.pods, 0));
}

static const struct {
        const char *pod;
        int age_s;
        bool starting;
} starts[] = {
        { POD("a", "2020", "", "Pending", WAITING("ContainerCreating")), POD_PROOF_START_S, true },
        { POD("a", "2020", "", "Pending", WAITING("ContainerCreating")), POD_PROOF_START_S + 1, false },
        { POD("a", "2020", "", "Pending", WAITING("ContainerCreating")), -1, true },
        { POD("a", "2020", "", "Pending", WAITING("ContainerCreating")), -3600, false },
        { POD("a", "2020", DELETING, "Running", RUNNING), 1, true },
        { POD("a", "2020", DELETING, "Running", RUNNING), POD_PROOF_START_S + 1, false },
        { "{'metadata':{'name':'p','creationTimestamp':'2026-01-01T00:00:00Z'},'spec':{'containers':[{'name':'speaker'}]},"
          "'status':{'containerStatuses':[{'name':'speaker'," WAITING("ContainerCreating") "}]}}",
                1, true },
        { POD("a", "2020", "", "Running", TERMINATED), 1, false },
        { POD("a", "2020", "", "Running", RUNNING), 1, false },
};

TEST(only_a_recent_creation_or_deletion_proves_a_start, .rows = ARRAY_LEN(starts))
{
        CLEANUP(decoded_fini) struct decoded d = decode(starts[_i].pod, nullptr);

        ck_assert_int_eq(pod_proof_is_starting(d.pods[0], STARTED_S + starts[_i].age_s), starts[_i].starting);
}

TEST(readiness_counts_only_without_a_container_state)
{
        ck_assert(pod_proof_is_running(&(struct pod){ .ready = true }));
        ck_assert(!pod_proof_is_running(&(struct pod){ .ready = false }));
        ck_assert(pod_proof_is_running(&(struct pod){ .state = POD_CONTAINER_RUNNING }));
        ck_assert(!pod_proof_is_running(&(struct pod){ .state = POD_CONTAINER_ENDED, .ready = true }));
}

UNIT_MAIN();
