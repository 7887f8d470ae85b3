package flotilla

import (
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"flotilla/internal/wire"
)

const (
	maxBatchCalls = 1024
	maxBatchBytes = 256 << 10
)

// A header is what all calls of one message have in common.
type header struct {
	session     *session
	firstTry    bool
	timeout     time.Duration
	traceparent string
}

// A batch is one message. Its operations are encoded, so it refers to no memory of a caller.
type batch struct {
	header
	acknowledged uint64
	calls        int
	operations   []byte
}

var batchPool = sync.Pool{New: func() any { return new(batch) }}

// batchFor returns a batch that has room for the call, and appends one if necessary.
func batchFor(batches *[]*batch, h header, size int) *batch {
	// The search is short, because traced calls each have a batch of their own.
	for _, b := range (*batches)[max(0, len(*batches)-8):] {
		if b.header == h && b.calls < maxBatchCalls && len(b.operations)+size <= maxBatchBytes {
			return b
		}
	}
	b := batchPool.Get().(*batch)
	*b = batch{header: h, operations: b.operations[:0]}
	if h.session != nil {
		b.acknowledged = h.session.lowest.Load()
	}
	*batches = append(*batches, b)
	return b
}

// add appends one element of PipelineRequest.operations.
func (b *batch) add(id uint64, c *call) *Error {
	const operationsField, idField, sequenceField = 2, 1, 2
	head := make([]byte, 0, 32)
	head = protowire.AppendVarint(protowire.AppendTag(head, idField, protowire.VarintType), id)
	head = protowire.AppendVarint(protowire.AppendTag(head, sequenceField, protowire.VarintType), c.sequence)
	head = protowire.AppendVarint(protowire.AppendTag(head, c.field, protowire.BytesType), uint64(c.size))
	out := protowire.AppendTag(b.operations, operationsField, protowire.BytesType)
	out = append(protowire.AppendVarint(out, uint64(len(head)+c.size)), head...)
	out, err := proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(out, c.message)
	if err != nil {
		return invalid("%v", err)
	}
	b.operations = out
	b.calls++
	return nil
}

func (b *batch) message() *wire.PipelineRequest {
	h := &wire.RequestHeader{TimeoutMs: uint32(b.timeout.Milliseconds()), Traceparent: b.traceparent}
	if b.session != nil {
		h.SessionToken, h.AcknowledgedBelow, h.FirstTry = b.session.token, b.acknowledged, &b.firstTry
	}
	message := &wire.PipelineRequest{Header: h}
	message.ProtoReflect().SetUnknown(b.operations) // the encoder copies these bytes as they are
	return message
}
