/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which Services get an event because their spread group annotation has no effect. */
#include <string.h>

#include "common/base/buf.h"
#include "controller/announced/spread.h"
#include "test/lib/unit.h"

static struct buf events;
static struct tree entries;
static struct announced_spread spread;

static void warn(void *, const struct object *o, const char *message)
{
        buf_addf(&events, "%s: %.12s;", o->name, strstr(message, "because ") + strlen("because "));
}

/* Updates the Service s<id>, whose age follows from its name. A nullptr @group deletes it. */
static void update(unsigned id, unsigned ip, const char *group, const char *want)
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        CLEANUP(object_freep) struct object *o = nullptr;
        char json[512], name[16];

        (void)snprintf(name, sizeof(name), "s%02u", id);
        (void)snprintf(json, sizeof(json),
                "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"ns\",\"annotations\":{\"metallb.io/spread-group\":\"%s\"}},"
                "\"spec\":{\"type\":\"LoadBalancer\"},\"status\":{\"loadBalancer\":{\"ingress\":[{\"ip\":\"10.0.0.%u\"}]}}}",
                name, group ? group : "", ip);
        ck_assert(json_parse(&tree, json, strlen(json)) == 0 && service_decode(&o, tree) == 0);
        announced_spread_update(
                &spread, announced_entry_get(&entries, "ns", name), group ? service_of(o) : nullptr);
        ck_assert_str_eq(buf_str(&events), want);
        buf_fini(&events);
}

static void start(void)
{
        events = (struct buf){};
        spread = (struct announced_spread){ .index = &entries, .lb_class = "", .warn = warn };
}

static void stop(void)
{
        announced_spread_fini(&spread);
        while (entries.n > 0)
                announced_entry_free(&entries, announced_entry_at(entries.root));
}

#define NAME_63 "a23456789-123456789-123456789-123456789-123456789-123456789-123"

TEST(invalid_name_is_reported_once)
{
        update(1, 1, "DNS", "s01: its value is;");
        update(1, 1, "DNS", "");
        update(1, 1, NAME_63, "");
        update(1, 1, NAME_63 "4", "s01: its value is;");
        update(1, 1, "", "");
        ck_assert_ptr_null(announced_entry_find(&entries, "ns", "s01")->spread_member);
}

TEST(seventeenth_member_is_reported)
{
        for (unsigned i = 1; i <= 16; i++)
                update(i, i, "g", "");
        update(20, 1, "g", ""); /* It shares the IP of a member. */
        update(17, 17, "g", "s17: the group al;");
        update(17, 17, "g", "");
        update(0, 100, "g", "s16: the group al;");
        update(5, 5, nullptr, "");
        update(5, 5, "g", "s16: the group al;");
}

TEST(second_group_on_one_ip_is_reported)
{
        update(1, 1, "g", "");
        update(2, 1, "h", "s02: an older Ser;");
        update(1, 1, nullptr, "");
        update(2, 1, "h", "");
}

UNIT_MAIN(.setup = start, .teardown = stop);
