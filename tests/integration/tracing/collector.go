// Collector receives spans with OpenTelemetry's own OTLP service and decoder, and prints each batch
// as a line of JSON.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"net"

	otlp "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

var (
	listen = flag.String("listen", "", "the address to serve")
	cert   = flag.String("cert", "", "serve TLS with this path plus .crt and .key")
	reject = flag.Int64("reject", 0, "report this many spans of each batch as rejected")
	hang   = flag.Bool("hang", false, "never answer")
)

type collector struct {
	otlp.UnimplementedTraceServiceServer
}

func (collector) Export(ctx context.Context, batch *otlp.ExportTraceServiceRequest) (
	*otlp.ExportTraceServiceResponse, error) {
	line, err := protojson.Marshal(batch)
	check(err)
	// JSON leaves out the fields whose number or type the decoder does not know.
	var known otlp.ExportTraceServiceRequest
	check(protojson.Unmarshal(line, &known))
	if !proto.Equal(batch, &known) {
		log.Fatal("unknown fields in ", batch)
	}
	fmt.Printf("%s\n", line)
	if *hang {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	response := &otlp.ExportTraceServiceResponse{}
	if *reject > 0 {
		response.PartialSuccess = &otlp.ExportTracePartialSuccess{RejectedSpans: *reject}
	}
	return response, nil
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	flag.Parse()
	if *listen == "" {
		log.Fatal("-listen is needed")
	}
	var options []grpc.ServerOption
	if *cert != "" {
		tls, err := credentials.NewServerTLSFromFile(*cert+".crt", *cert+".key")
		check(err)
		options = append(options, grpc.Creds(tls))
	}
	server := grpc.NewServer(options...)
	otlp.RegisterTraceServiceServer(server, collector{})
	listener, err := net.Listen("tcp", *listen)
	check(err)
	fmt.Println("listening")
	check(server.Serve(listener))
}
