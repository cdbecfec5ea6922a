// Package faults injects faults into a running cluster: into the network between its nodes, their disks, their machines and their
// clocks. The runner in test/failover chooses the faults and checks what clients saw. The sections below describe Processes; for nodes in
// containers, see Containers.
//
// # The network of processes
//
// All nodes of scripts/cluster.sh use the address 127.0.0.1, so a caller cannot be identified by its address. Instead, each node
// runs with its own group ID: Prepare puts a wrapper in front of the binary that sets it. One nftables table marks every
// connection with the group that opened it and the node that it leads to. Rules for these marks then drop packets on their way
// in, so that the sender gets no error, as with a real cable. Gossip datagrams are identified by their ports.
//
// There were two alternatives. With a network namespace for each node, clients would reach the API only through a forwarder, the
// addresses would no longer be loopback (so that the nodes would need TLS or an unusual configuration), and more could be left
// behind: links, bridges, routes and mounted namespaces instead of one table. With proxies at the advertised addresses, a proxy
// would not know who calls, since all nodes see the same address of a node. Proxies are therefore used only while a link is
// delayed: new connections between that pair go through a proxy, and old ones are reset.
//
// # Disks
//
// Each node has its own ext4 file system, on a loop device over a sparse file. To fill the disk, a file takes up the free space.
// For a power cut, the sparse file is copied while the process is stopped, and the copy is mounted in its place; data that the kernel has
// not written back yet is not in the copy. strace makes syncs slow or lets them fail by changing the system call itself. A frozen file
// system makes them hang.
//
// # What is left behind
//
// Close undoes everything. After a crash, the next Prepare for the same ports cleans up: it finds processes by their groups,
// mounts and directories by the prefix of their names, and the table by its name. One lock file for each set of ports keeps two
// runs apart.
//
// All of this needs root and a few programs. If root or a program is missing, Prepare returns an error that says so.
package faults
