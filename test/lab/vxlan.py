# SPDX-License-Identifier: Apache-2.0
"""A Pod network like Calico's: each Pod has a network namespace behind a veth, and the nodes tunnel to each other with VXLAN.

A node masquerades a packet for a remote Pod with its tunnel address, which is in the Pod network. A packet for a local Pod passes the
forward hook with the sender's own address. A policy that selects by source therefore treats the two paths differently."""

from test.lab import network

DEVICE = "vxlan.calico"
MTU = 1450
VETH_MAC = "ee:ee:ee:ee:ee:ee"  # the node's end of every veth
POD_GATEWAYS = ("169.254.1.1", "fe80::1")


def tunnel_mac(node: network.Host) -> str:
    return node.mac.replace("02:00:0a", "66:00:0a")


def node_commands(node: network.Host, nodes: list[network.Host]) -> list[str]:
    """Returns the commands that move the node's routes to the other nodes' Pods into a tunnel."""
    ip = f"ip -n {node.name}"
    commands = [f"{ip} link add {DEVICE} address {tunnel_mac(node)} mtu {MTU} type vxlan id 4096 dstport 4789 local {node.ip} nolearning",
                f"{ip} link set {DEVICE} up", f"{ip} addr add {node.pod_ip(1)}/32 dev {DEVICE}",
                f"{ip} addr add {node.pod_ip6(1)}/128 dev {DEVICE} nodad"]
    for other in (n for n in nodes if n != node):
        commands.append(f"bridge -n {node.name} fdb add {tunnel_mac(other)} dev {DEVICE} dst {other.ip}")
        for pods, tunnel in ((f"{other.pod_ip(0)}/24", other.pod_ip(1)), (f"{other.pod_ip6(0)}/64", other.pod_ip6(1))):
            commands += [f"{ip} route delete {pods}", f"{ip} neigh add {tunnel} lladdr {tunnel_mac(other)} dev {DEVICE}",
                         f"{ip} route add {tunnel} dev {DEVICE}", f"{ip} route add {pods} via {tunnel} dev {DEVICE}"]
    return commands


def script(nodes: list[network.Host]) -> str:
    """Returns a shell script that runs after network.script()."""
    return "\n".join(["set -e", *(command for node in nodes for command in node_commands(node, nodes))]) + "\n"


def pod_script(node: network.Host, netns: str, number: int) -> str:
    """Returns a shell script that creates the namespace of the Pod with the node's Pod IPs of that number."""
    veth, pod = f"cali{number}", f"ip -n {netns}"
    commands = ["set -e", f"ip netns add {netns}", f"ip netns exec {netns} sh -e <<'EOF'", network.SYSCTLS, "EOF",
                f"ip link add {veth} netns {node.name} address {VETH_MAC} mtu {MTU} type veth peer name eth0 netns {netns} mtu {MTU}",
                f"ip -n {node.name} link set {veth} up", f"{pod} link set lo up", f"{pod} link set eth0 up"]
    for address, gateway in zip((node.pod_ip(number), node.pod_ip6(number)), POD_GATEWAYS):
        commands += [f"{pod} addr add {address} dev eth0", f"{pod} neigh add {gateway} lladdr {VETH_MAC} dev eth0",
                     f"{pod} route add default via {gateway} dev eth0 onlink", f"ip -n {node.name} route add {address} dev {veth}"]
    return "\n".join(commands) + "\n"


def policy_script(*clients: network.Host) -> str:
    """Returns a node's command for a NetworkPolicy that admits these clients and the Pod network to all Pods, but not the nodes."""
    admitted = (("ip", [network.PODS4, *(c.ip for c in clients)]), ("ip6", [network.PODS6, *(c.ip6 for c in clients)]))
    rules = "".join(f'add rule inet netpol pods oifname "cali*" ct state new {family} saddr != {{ {", ".join(sources)} }} drop; '
                    for family, sources in admitted)
    return f"nft 'add table inet netpol; add chain inet netpol pods {{ type filter hook forward priority 0; }}; {rules}'"
