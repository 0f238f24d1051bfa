/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the memberlist secret key and tuning file from disk. */
#include "speaker/layer2/memberlist/config_files.h"

#include <errno.h>
#include <string.h>

#include <openssl/crypto.h>

#include "common/base/buf.h"
#include "common/runtime/read_file.h"

constexpr int FILE_MAX = 65536;

/* Reads the whole file into @bytes. Returns its length, -errno, or -E2BIG if it has FILE_MAX bytes or
 * more. */
static ssize_t read_config(const char *path, char bytes[static FILE_MAX + 1])
{
        ssize_t n = read_file_head(bytes, FILE_MAX + 1, path);

        return n < FILE_MAX ? n : -E2BIG;
}

int config_files_load_key(struct keyring *k, const char *dir, struct err *e)
{
        CLEANUP(buf_fini) struct buf path = {};
        struct keyring_key key = {};
        char bytes[FILE_MAX + 1];
        ssize_t n;
        int r = 0;

        if (!dir[0])
                return 0;
        buf_addf(&path, "%s/secretkey", dir);
        n = read_config(buf_str(&path), bytes);
        if (n < 0)
                return err_set(e, (int)n, "memberlist: %s: %s", buf_str(&path), strerror((int)-n));
        if (n > 0)
                r = keyring_derive(&key, (const uint8_t *)bytes, (size_t)n);
        OPENSSL_cleanse(bytes, sizeof(bytes));
        if (n > 0 && r == 0)
                r = keyring_use(k, &key);
        OPENSSL_cleanse(&key, sizeof(key));
        return r < 0 ? err_set(e, r, "memberlist: the keyring is full") : 0;
}

int config_files_load_tuning(struct tuning *ret, bool wan, const char *path, struct err *e)
{
        char bytes[FILE_MAX + 1];
        ssize_t n = read_config(path, bytes);
        int r;

        if (n == -ENOENT || n == -ENOTDIR) {
                *ret = wan ? tuning_wan : tuning_lan;
                return 0;
        }
        if (n < 0)
                return err_set(e, (int)n, "%s: %s", path, strerror((int)-n));
        r = tuning_parse(ret, bytes, (size_t)n, e);
        return r < 0 ? err_wrap(e, r, "%s", path) : 1;
}
