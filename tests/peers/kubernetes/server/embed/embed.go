// SPDX-License-Identifier: Apache-2.0

// Package embed takes the place of etcd's package of that name, as far as the storage tests of
// Kubernetes use it. So these tests run as they were published, on any server.
//
// test_kubernetes.py listens on the socket that STRONGROOM_SERVERS names. For each connection it starts
// a new server, and keeps it until the connection ends.
package embed

import (
	"encoding/json"
	"net"
	"net/url"
	"os"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
)

// Config has what the tests set. Only the first two fields have an effect.
type Config struct {
	WatchProgressNotifyInterval time.Duration
	ClientTLSInfo               transport.TLSInfo

	Name, Dir, InitialCluster             string
	ListenPeerUrls, AdvertisePeerUrls     []url.URL
	ListenClientUrls, AdvertiseClientUrls []url.URL
	UnsafeNoFsync                         bool
	ZapLoggerBuilder                      any
}

func NewConfig() *Config                               { return &Config{WatchProgressNotifyInterval: 10 * time.Minute} }
func NewZapLoggerBuilder(logger any) any               { return logger }
func (*Config) InitialClusterFromName(n string) string { return n }

// Etcd is a server that is ready.
type Etcd struct {
	Server    *Etcd // itself
	endpoints []string
	line      net.Conn
	ended     chan error
}

// StartEtcd requests a server, and stores the client's certificate in config.
func StartEtcd(config *Config) (*Etcd, error) {
	line, err := net.Dial("unix", os.Getenv("STRONGROOM_SERVERS"))
	if err != nil {
		return nil, err
	}
	var response struct {
		Endpoints     []string
		CA, Cert, Key string
	}
	if err = json.NewEncoder(line).Encode(config.WatchProgressNotifyInterval.Milliseconds()); err == nil {
		err = json.NewDecoder(line).Decode(&response)
	}
	if err != nil {
		line.Close()
		return nil, err
	}
	config.ClientTLSInfo = transport.TLSInfo{TrustedCAFile: response.CA, CertFile: response.Cert, KeyFile: response.Key}
	e := &Etcd{endpoints: response.Endpoints, line: line, ended: make(chan error)}
	e.Server = e
	return e, nil
}

func (e *Etcd) ReadyNotify() <-chan time.Time { return time.After(0) }
func (e *Etcd) Cluster() *Etcd                { return e }
func (e *Etcd) ClientURLs() []string          { return e.endpoints }
func (e *Etcd) Err() <-chan error             { return e.ended }
func (e *Etcd) Stop()                         { e.line.Close() }

func (e *Etcd) Close() {
	e.Stop()
	close(e.ended)
}
