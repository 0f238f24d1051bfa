# SPDX-License-Identifier: Apache-2.0
# Filters Kubernetes objects, in the YAML that kubectl and Helm write: a stream of documents, or a List. Prints a stream.
#
#   only=KINDS, except=KINDS, named=NAMES   regular expressions that select objects
#   except_workloads=NAMES                  leaves out these DaemonSets and Deployments
#   only_load_balancers=1                   selects Services of that type
#   on_delete=NAME                          gives that DaemonSet the update strategy OnDelete
#   is_whole=1                              keeps what the API server has added, and the data of Secrets

function matches(text, pattern) {
        return text ~ "^(" pattern ")$"
}

function is_selected() {
        if (kind == "" || kind == "List") return 0
        if (only != "" && !matches(kind, only)) return 0
        if (except != "" && matches(kind, except)) return 0
        if (named != "" && !matches(name, named)) return 0
        if (only_load_balancers && !is_load_balancer) return 0
        return !(matches(kind, "DaemonSet|Deployment") && matches(name, except_workloads))
}

# The key of a line is its text up to the colon, with its indentation.
function is_added_by_server(section, key, line) {
        if (key == "status") return 1
        if (kind == "Secret" && key == "data") return 1
        if (kind == "Service" && section == "spec") return matches(key, "  clusterIPs?") && line !~ /None/
        if (section != "metadata") return 0
        return matches(key, "  (uid|resourceVersion|creationTimestamp|generation|ownerReferences|managedFields)") ||
                matches(key, "    (kubectl.kubernetes.io/last-applied-configuration|deployment.kubernetes.io/revision)") ||
                key == "    deprecated.daemonset.template.generation"
}

function print_object(    i, key, section, indent, dropped, is_target) {
        print "---"
        dropped = -1
        is_target = kind == "DaemonSet" && name == on_delete
        for (i = 1; i <= n; i++) {
                indent = match(lines[i], /[^ ]/) - 1
                # The items of a list can have the indentation of its key.
                if (dropped >= 0 && (indent < 0 || indent > dropped || indent == dropped && lines[i] ~ /^ *- /)) continue
                dropped = -1
                key = lines[i]
                sub(/:( .*)?$/, "", key)
                if (lines[i] ~ /^[A-Za-z]/) section = key
                if (!is_whole && is_added_by_server(section, key, lines[i]) || is_target && key == "  updateStrategy") {
                        dropped = indent
                        continue
                }
                print lines[i]
                if (is_target && key == "spec") print "  updateStrategy:\n    type: OnDelete"
        }
}

function end_object() {
        if (is_selected()) print_object()
        n = is_load_balancer = 0
        kind = name = top = ""
}

function value_of(line) {
        sub(/^[^:]*: */, "", line)
        gsub(/["' \r]/, "", line)
        return line
}

/^---/ { end_object(); in_list = 0; next }
/^items:/ { n = 0; in_list = 1; next }
in_list && /^[^ -]/ { end_object(); in_list = 0 }
in_list { if (/^- /) end_object(); $0 = substr($0, 3) }
/^[A-Za-z]/ { top = $1 }
/^kind:/ { kind = value_of($0) }
top == "metadata:" && /^  name:/ { name = value_of($0) }
top == "spec:" && /^  type: LoadBalancer/ { is_load_balancer = 1 }
{ lines[++n] = $0 }
END { end_object() }
