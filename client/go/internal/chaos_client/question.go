package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"flotilla"
)

type object = map[string]any

// A question has the fields of Call in chaos/calls.py, and its answer those of Reply.
type question struct {
	ID      int
	F, Read string
	Key     value
	Value   value

	client *flotilla.Client
	ctx    context.Context
	lag    time.Duration
}

// A refusal is the error of a call that the workload expects to fail at times.
type refusal string

func (r refusal) Error() string { return string(r) }

// A failure travels from check to perform as a panic, which keeps the handlers to a few lines.
type failure struct{ error }

func check(err error) {
	if err != nil {
		panic(failure{err})
	}
}

func must[T any](result T, err error) T {
	check(err)
	return result
}

func (q *question) perform() (answer object) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case failure:
			answer = failed(r.error)
		default:
			panic(r)
		}
	}()
	if handlers[q.F] == nil {
		return failed(fmt.Errorf("there is no operation %q", q.F))
	}
	if answer = handlers[q.F](q); q.Read == "stale" {
		answer["staleness_ms"] = q.lag.Milliseconds()
	}
	return answer
}

func (q *question) readOptions(options ...flotilla.ReadOption) []flotilla.ReadOption {
	if q.Read == "stale" {
		return append(options, flotilla.Stale(&q.lag))
	}
	return options
}

func (q *question) account(name string) string { return "{" + q.Key.text() + "}/" + name }

var wordBoundary = regexp.MustCompile(`\B[A-Z]`)

func failed(err error) object {
	answer := object{"type": "fail", "error": "INVALID_QUESTION " + err.Error()}
	if e, ok := errors.AsType[*flotilla.Error](err); ok {
		code := strings.ToUpper(wordBoundary.ReplaceAllString(e.Code.String(), "_$0"))
		answer["error"] = code + " " + string(e.Reason)
	} else if _, ok := errors.AsType[refusal](err); ok {
		answer["error"] = err.Error()
	}
	if errors.Is(err, flotilla.ErrMaybeApplied) {
		answer["type"] = "info"
	}
	return answer
}

func ok(result any) object { return object{"type": "ok", "value": result} }

func okAt(result any, version uint64) object {
	return object{"type": "ok", "value": result, "version": nullIfZero(version)}
}

func okTogether(result any, ops []flotilla.OpResult) object {
	versions := []any{}
	for _, op := range ops {
		versions = append(versions, nullIfZero(op.Version))
	}
	return object{"type": "ok", "value": result, "versions": versions}
}

func nullIfZero(version uint64) any {
	if version == 0 {
		return nil
	}
	return version
}

// A value is a part of a question. Its methods fail the call if it has another type.
type value struct{ json.RawMessage }

func as[T any](v value) (result T) {
	if !v.isNull() {
		check(json.Unmarshal(v.RawMessage, &result))
	}
	return result
}

func (v value) isNull() bool            { return v.RawMessage == nil || string(v.RawMessage) == "null" }
func (v value) bytes() []byte           { return []byte(v.text()) }
func (v value) field(name string) value { return as[map[string]value](v)[name] }
func (v value) duration() time.Duration { return as[time.Duration](v) * time.Millisecond }

func (v value) keyRange() flotilla.Range {
	return flotilla.Range{Start: v.field("from").text(), End: v.field("to").text()}
}

func (v value) at(i int) value {
	list := as[[]value](v)
	if i >= len(list) {
		check(fmt.Errorf("%s is too short", v.RawMessage))
	}
	return list[i]
}

// text returns a string, or the digits of a number.
func (v value) text() string {
	if bytes.HasPrefix(v.RawMessage, []byte(`"`)) {
		return as[string](v)
	}
	return as[json.Number](v).String()
}

// names returns the elements of a list, or the names of an object in their order.
func (v value) names() (names []string) {
	decoder := json.NewDecoder(bytes.NewReader(v.RawMessage))
	decoder.UseNumber()
	for isObject := must(decoder.Token()) == json.Delim('{'); decoder.More(); {
		names = append(names, fmt.Sprint(must(decoder.Token())))
		if isObject {
			check(decoder.Decode(new(value)))
		}
	}
	return names
}
