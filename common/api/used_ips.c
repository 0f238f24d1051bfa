/* SPDX-License-Identifier: Apache-2.0 */
/* Implements used_ips.h. Pure: no I/O, clock or logging. */
#include "common/api/used_ips.h"

#include <string.h>

#define KEY_LAYER2       "layer2="
#define KEY_BGP          "bgp="
#define KEY_UID          "uid="
#define KEY_INSTALLATION "installation="

static void add_ips(struct buf *out, const char *key, const struct ip_pair *ips)
{
        char text[IP_PAIR_TEXT_MAX];

        if (!ip_pair_is_empty(ips))
                buf_addf(out, "%s%s ", key, ip_pair_format(ips, text));
}

void used_ips_format(
        struct buf *out, const struct used_ips *record, const char *uid, const char *installation)
{
        add_ips(out, KEY_LAYER2, &record->layer2);
        add_ips(out, KEY_BGP, &record->bgp);
        buf_addf(out, KEY_UID "%s " KEY_INSTALLATION "%s", uid, installation);
}

/* Returns the value of @key, which ends at the next space, or nullptr. */
static const char *find_value(const char *message, const char *key)
{
        for (const char *word = message; *word; word += strspn(word, " ")) {
                if (strncmp(word, key, strlen(key)) == 0)
                        return word + strlen(key);
                word += strcspn(word, " ");
        }
        return nullptr;
}

static bool has_value(const char *message, const char *key, const char *wanted)
{
        const char *value = find_value(message, key);

        return value && strcspn(value, " ") == strlen(wanted) && strncmp(value, wanted, strlen(wanted)) == 0;
}

static struct ip_pair read_ips(const char *message, const char *key)
{
        const char *value = find_value(message, key);

        return ip_pair_parse(value, value ? strcspn(value, " ") : 0);
}

struct used_ips used_ips_parse(const char *message, const char *uid)
{
        if (!has_value(message, KEY_UID, uid))
                return (struct used_ips){};
        return (struct used_ips){ true, read_ips(message, KEY_LAYER2), read_ips(message, KEY_BGP) };
}

bool used_ips_is_written_by(const char *message, const char *installation)
{
        return has_value(message, KEY_INSTALLATION, installation);
}
