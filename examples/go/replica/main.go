// Replica is a replica of the storage example. It is an ordinary gRPC server, so Rust clients call
// it with Transport::Grpc.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"net"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	pb "example/storage/storagepb"
)

// gracePeriod limits the wait for running calls at shutdown.
const gracePeriod = 5 * time.Second

// replica keeps the newest write of each key in memory. It does not know its peers, so it leaves
// the nested methods unimplemented.
type replica struct {
	pb.UnimplementedStorageServer

	mu     sync.Mutex
	newest map[string]*pb.WriteRequest
}

func (r *replica) read(request *pb.ReadRequest) *pb.ReadResponse {
	r.mu.Lock()
	defer r.mu.Unlock()

	stored, found := r.newest[request.GetKey()]
	return &pb.ReadResponse{OK: found, Value: stored.GetValue(), Time: stored.GetTime()}
}

// write compares timestamps, because plain gRPC calls can overtake each other.
func (r *replica) write(request *pb.WriteRequest) *pb.WriteResponse {
	r.mu.Lock()
	defer r.mu.Unlock()

	stored, found := r.newest[request.GetKey()]
	isNew := !found || request.GetTime().AsTime().After(stored.GetTime().AsTime())
	if isNew {
		r.newest[request.GetKey()] = request
	}
	return &pb.WriteResponse{New: isNew}
}

func (r *replica) ReadRPC(_ context.Context, request *pb.ReadRequest) (*pb.ReadResponse, error) {
	return r.read(request), nil
}

func (r *replica) WriteRPC(_ context.Context, request *pb.WriteRequest) (*pb.WriteResponse, error) {
	return r.write(request), nil
}

// ReadQC is a quorum call only at the client. Each replica handles a unary call.
func (r *replica) ReadQC(_ context.Context, request *pb.ReadRequest) (*pb.ReadResponse, error) {
	return r.read(request), nil
}

func (r *replica) WriteQC(_ context.Context, request *pb.WriteRequest) (*pb.WriteResponse, error) {
	return r.write(request), nil
}

func (r *replica) ReadCorrectable(request *pb.ReadRequest, replies pb.Storage_ReadCorrectableServer) error {
	return replies.Send(r.read(request))
}

// WriteUnicast is one-way only at the client, which does not wait for the reply.
func (r *replica) WriteUnicast(_ context.Context, request *pb.WriteRequest) (*emptypb.Empty, error) {
	r.write(request)
	return &emptypb.Empty{}, nil
}

func (r *replica) WriteMulticast(_ context.Context, request *pb.WriteRequest) (*emptypb.Empty, error) {
	r.write(request)
	return &emptypb.Empty{}, nil
}

func main() {
	log.SetFlags(0)
	address := flag.String("addr", "127.0.0.1:4001", "listen on this `host:port`; port 0 picks a free port")
	flag.Parse()
	if flag.NArg() > 0 {
		log.Fatal("usage: replica [-addr HOST:PORT]")
	}

	listener, err := net.Listen("tcp", *address)
	if err != nil {
		log.Fatal(err)
	}
	server := grpc.NewServer()
	pb.RegisterStorageServer(server, &replica{newest: make(map[string]*pb.WriteRequest)})

	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		<-signals
		time.AfterFunc(gracePeriod, server.Stop)
		server.GracefulStop()
	}()

	fmt.Println("serving on", listener.Addr())
	if err := server.Serve(listener); err != nil {
		log.Fatal(err)
	}
}
