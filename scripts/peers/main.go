// Peers is the load generator of scripts/loadgen with etcd linked in, for the comparisons with it. It is a module of its own, so that
// nothing else has to download or build etcd. Package etcd has the clients, and only this file needs etcd's server.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"net/url"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/compare"
	"github.com/leasehold/leasehold/scripts/loadgen/workload"
	"github.com/leasehold/leasehold/scripts/peers/etcd"
)

func main() {
	node := command.Command{Name: etcd.NodeCommand, Define: defineNode}
	command.Main(workload.Commands(), compare.Commands(etcd.Peer), []command.Command{node})
}

// defineNode defines the command that runs one node of etcd.
func defineNode(flags *flag.FlagSet) command.Run {
	var node etcd.Node
	flags.Func("settings", "an etcd.Node, as JSON", func(text string) error { return json.Unmarshal([]byte(text), &node) })

	return func(ctx context.Context) error {
		server, err := embed.StartEtcd(configOf(node))
		if err != nil {
			return err
		}

		select {
		case err := <-server.Err():
			return err
		case <-ctx.Done():
			return nil
		}
	}
}

// configOf returns etcd's default settings, with the addresses and files of a node.
func configOf(n etcd.Node) *embed.Config {
	config := embed.NewConfig()
	config.Name, config.Dir, config.InitialCluster, config.LogLevel = n.Name, n.Dir, n.Members, "fatal"

	scheme := "http"
	if n.CA != "" {
		scheme = "https"
		config.ClientTLSInfo = transport.TLSInfo{CertFile: n.Cert, KeyFile: n.Key}
		config.PeerTLSInfo = transport.TLSInfo{CertFile: n.Cert, KeyFile: n.Key, TrustedCAFile: n.CA, ClientCertAuth: true}
	}

	urls := func(address string) []url.URL { return []url.URL{{Scheme: scheme, Host: address}} }
	config.ListenClientUrls, config.AdvertiseClientUrls, config.ListenClientHttpUrls = urls(n.GRPC), urls(n.GRPC), urls(n.HTTP)
	config.ListenPeerUrls, config.AdvertisePeerUrls = urls(n.PeerListens), urls(n.PeerReached)
	return config
}
