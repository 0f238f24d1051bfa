/* SPDX-License-Identifier: Apache-2.0 */
/* kubectl-metallb - the kubectl plugin, which kubectl runs for `kubectl metallb`. When it is invoked under
 * the name kubectl_complete-metallb, it provides the candidates for kubectl's own shell completion. */
#include <stdlib.h>
#include <string.h>

#include "cli/cli.h"
#include "common/base/alloc.h"

int main(int argc, char **argv)
{
        static char complete[] = "__complete";
        const char *path = argc > 0 ? argv[0] : "", *slash = strrchr(path, '/');
        const char *name = slash ? slash + 1 : path;
        char **args;
        int r;

        alloc_init(nullptr);
        if (strcmp(name, "kubectl_complete-metallb") != 0)
                return cli_main("kubectl metallb", argc, argv);
        args = xcalloc((size_t)argc + 2, sizeof(*args));
        args[0] = argv[0];
        args[1] = complete;
        memcpy(args + 2, argv + 1, (size_t)(argc - 1) * sizeof(*args));
        r = cli_main("kubectl metallb", argc + 1, args);
        free(args);
        return r;
}
