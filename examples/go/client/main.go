// Client calls one replica of the storage example over plain gRPC.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "example/storage/storagepb"
)

const usage = `usage: client [-addr HOST:PORT] [-cluster NAME] [-timeout DURATION] COMMAND

commands:
  read KEY         read the replica's own value
  write KEY VALUE  write to this replica only
  nread KEY        have the replica, a Rust cluster member, read from a majority`

func main() {
	log.SetFlags(0)
	address := flag.String("addr", "127.0.0.1:4001", "the replica's `host:port`")
	cluster := flag.String("cluster", "", "the cluster `name` of a Rust member")
	timeout := flag.Duration("timeout", 2*time.Second, "the call's timeout")
	flag.Usage = func() { log.Print(usage) }
	flag.Parse()

	output, err := run(*address, *cluster, *timeout, flag.Args())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(output)
}

// run executes one command, and returns its output.
func run(address, cluster string, timeout time.Duration, args []string) (string, error) {
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return "", err
	}
	defer conn.Close()
	storage := pb.NewStorageClient(conn)

	// A Rust handler passes this deadline on to its own calls.
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if cluster != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "gorums-cluster", cluster)
	}

	switch {
	case len(args) == 2 && args[0] == "read":
		return describeRead(storage.ReadRPC(ctx, &pb.ReadRequest{Key: args[1]}))
	case len(args) == 2 && args[0] == "nread":
		return describeRead(storage.ReadNestedQC(ctx, &pb.ReadRequest{Key: args[1]}))
	case len(args) == 3 && args[0] == "write":
		request := &pb.WriteRequest{Key: args[1], Value: args[2], Time: timestamppb.Now()}
		return describeWrite(storage.WriteRPC(ctx, request))
	default:
		return "", errors.New(usage)
	}
}

func describeRead(reply *pb.ReadResponse, err error) (string, error) {
	if err != nil {
		return "", err
	}
	if !reply.GetOK() {
		return "", errors.New("the key has no value")
	}
	return reply.GetValue(), nil
}

func describeWrite(reply *pb.WriteResponse, err error) (string, error) {
	if err != nil {
		return "", err
	}
	if !reply.GetNew() {
		return "", errors.New("the replica has a newer value")
	}
	return "written", nil
}
