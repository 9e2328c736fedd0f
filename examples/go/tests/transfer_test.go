package tests

import (
	"context"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// The storage service has no upload, so these tests call the Transfer service of
// golden/streaming.proto. Its messages have the same encoding as two well-known types.
type (
	chunk   = wrapperspb.BytesValue
	receipt = wrapperspb.UInt64Value
)

// transfer starts the Rust server, which prints what its handlers observe.
func transfer(t *testing.T) (*server, *grpc.ClientConn) {
	rust := serve(t, "transfer_server")
	conn, err := grpc.NewClient(rust.address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return rust, conn
}

// send makes a unary call. The content tells the handler what to do.
func send(ctx context.Context, conn *grpc.ClientConn, content string) error {
	return conn.Invoke(ctx, "/streaming.Transfer/Send", &chunk{Value: []byte(content)}, &receipt{})
}

// startUpload sends one chunk, and waits until the handler has read it.
func startUpload(ctx context.Context, t *testing.T, rust *server, conn *grpc.ClientConn) grpc.ClientStreamingClient[chunk, receipt] {
	t.Helper()
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true}, "/streaming.Transfer/Upload")
	if err != nil {
		t.Fatal(err)
	}

	upload := &grpc.GenericClientStream[chunk, receipt]{ClientStream: stream}
	if err := upload.Send(&chunk{Value: []byte("part")}); err != nil {
		t.Fatal(err)
	}
	rust.expectLine(t, "part")
	return upload
}

func expectStatus(t *testing.T, err error, code codes.Code, text string) {
	t.Helper()
	got := status.Convert(err)
	if got.Code() != code || !strings.Contains(got.Message(), text) {
		t.Fatalf("got %v, want %v with %q", err, code, text)
	}
}

func TestErrorsReachTheGoClient(t *testing.T) {
	_, conn := transfer(t)
	ctx := t.Context()

	expectStatus(t, send(ctx, conn, "fail"), codes.Aborted, "as asked")
	expectStatus(t, send(ctx, conn, "panic"), codes.Internal, "panicked")
	expectStatus(t, send(ctx, conn, strings.Repeat("x", 5<<20)), codes.OutOfRange, "max_message_size")

	err := conn.Invoke(ctx, "/streaming.Transfer/Missing", &chunk{}, &receipt{})
	expectStatus(t, err, codes.Unimplemented, "")

	expectStatus(t, send(ctx, conn, "hello"), codes.OK, "")
}

func TestHandlerSeesTheDeadline(t *testing.T) {
	rust, conn := transfer(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	expectStatus(t, send(ctx, conn, "remaining"), codes.OK, "")

	// The handler prints an Option<Duration>, such as Some(3599.9s).
	line := rust.nextLine(t)
	remaining, err := time.ParseDuration(strings.TrimSuffix(strings.TrimPrefix(line, "Some("), ")"))
	if err != nil || (time.Hour-remaining).Abs() > patience {
		t.Fatalf("the handler had %s left, want about an hour", line)
	}
}

func TestSlowHandlerExceedsTheDeadline(t *testing.T) {
	_, conn := transfer(t)
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	expectStatus(t, send(ctx, conn, "wait to go on"), codes.DeadlineExceeded, "")
}

func TestExpiredDeadlineCancelsTheHandler(t *testing.T) {
	rust, conn := transfer(t)
	// Connect first, so that the handler starts before the deadline.
	expectStatus(t, send(t.Context(), conn, "hello"), codes.OK, "")

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	// This handler replies at the deadline, so its reply races the client's own timer.
	_ = send(ctx, conn, "wait for the caller")
	rust.expectLine(t, "waiting")
	rust.expectLine(t, "the caller cancelled")
}

func TestCompleteUploadSucceeds(t *testing.T) {
	rust, conn := transfer(t)
	reply, err := startUpload(t.Context(), t, rust, conn).CloseAndRecv()
	if err != nil || reply.GetValue() != uint64(len("part")) {
		t.Fatalf("got %v (error: %v)", reply, err)
	}
	rust.expectLine(t, "the end")
}

func TestCancelledUploadFailsAtTheHandler(t *testing.T) {
	rust, conn := transfer(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	startUpload(ctx, t, rust, conn)

	cancel()
	rust.expectLine(t, "Cancelled")
}

func TestDisconnectedUploadFailsAtTheHandler(t *testing.T) {
	rust, conn := transfer(t)
	startUpload(t.Context(), t, rust, conn)

	conn.Close()
	rust.expectLine(t, "Cancelled")
}
