package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math/rand"
	"net/http"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// A step returns how many keys it has read or written, and checks the answer.
var steps = map[string]func(*worker) (int, error){
	"fill":       (*worker).fill,
	"put":        (*worker).put,
	"get":        (*worker).get,
	"batch":      (*worker).batch,
	"list":       (*worker).list,
	"stream":     (*worker).stream,
	"namespace":  (*worker).namespace,
	"large-list": (*worker).largeList,
	"delete":     (*worker).deleteAll,
	"json-put":   (*worker).jsonPut,
	"json-get":   (*worker).jsonGet,
}

const namespaces = 200

var gateway = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 256}}

// Values are slices of these bytes, which do not compress.
var noise = func() string {
	all := make([]byte, 4<<20)
	rand.New(rand.NewSource(0)).Read(all)
	return string(all)
}()

func (w *worker) draw(s span) int {
	return s[0] + w.random.Intn(s[1]-s[0]+1)
}

// key spreads consecutive objects over the keyspace, so that a list reads all over the store.
func (w *worker) key(object int) string {
	return fmt.Sprintf("%snamespace-%03d/app-%08x", w.Prefix, object%namespaces, uint32(object)*0x85ebca6b)
}

func (w *worker) anyKey() string {
	return w.key(w.random.Intn(w.Objects))
}

func (w *worker) value() string {
	return noise[w.random.Intn(len(noise)/2):][:w.draw(w.Bytes)]
}

func expect(got, wanted int) (int, error) {
	if got != wanted {
		return 0, fmt.Errorf("%d keys instead of %d", got, wanted)
	}
	return got, nil
}

func (w *worker) putAll(from, to int) (int, error) {
	var puts []clientv3.Op
	for object := from; object < to; object++ {
		puts = append(puts, clientv3.OpPut(w.key(object%w.Objects), w.value()))
	}
	answer, err := w.Txn(w.ctx).Then(puts...).Commit()
	if err != nil {
		return 0, err
	}
	return expect(len(answer.Responses), to-from)
}

func (w *worker) fill() (int, error) {
	count := w.draw(w.Batch)
	to := int(w.taken.Add(int64(count)))
	if to-count >= w.Objects {
		return 0, nil
	}
	return w.putAll(to-count, min(to, w.Objects))
}

func (w *worker) batch() (int, error) {
	from := w.random.Intn(w.Objects)
	return w.putAll(from, from+w.draw(w.Batch))
}

func (w *worker) put() (int, error) {
	_, err := w.Put(w.ctx, w.anyKey(), w.value())
	return 1, err
}

func (w *worker) read(wanted int, key string, options ...clientv3.OpOption) (int, error) {
	answer, err := w.Get(w.ctx, key, options...)
	if err != nil {
		return 0, err
	}
	return expect(len(answer.Kvs), wanted)
}

func (w *worker) get() (int, error) {
	return w.read(1, w.anyKey())
}

func (w *worker) namespace() (int, error) {
	number := w.random.Intn(namespaces)
	prefix := fmt.Sprintf("%snamespace-%03d/", w.Prefix, number)
	return w.read((w.Objects-number+namespaces-1)/namespaces, prefix, clientv3.WithPrefix())
}

// largeList has the first worker list all keys, and the others a batch with its values.
func (w *worker) largeList() (int, error) {
	if w.number == 0 {
		return w.read(w.Objects, w.Prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	}
	count := w.draw(w.Batch)
	return w.read(count, w.Prefix, clientv3.WithRange(fmt.Sprintf("%s%012d", w.Prefix, count)))
}

// list reads all pages at the revision of the first, as kube-apiserver does.
func (w *worker) list() (int, error) {
	options := []clientv3.OpOption{
		clientv3.WithRange(clientv3.GetPrefixRangeEnd(w.Prefix)),
		clientv3.WithLimit(int64(w.draw(w.Batch))),
	}
	for from, listed := w.Prefix, 0; ; {
		page, err := w.Get(w.ctx, from, options...)
		if err != nil {
			return 0, err
		}
		if listed == 0 {
			options = append(options, clientv3.WithRev(page.Header.Revision))
		}
		listed += len(page.Kvs)
		if !page.More {
			return expect(listed, w.Objects)
		}
		from = string(page.Kvs[len(page.Kvs)-1].Key) + "\x00"
	}
}

// stream is list through RangeStream, as kube-apiserver does it from 1.37 on. A batch of 0 is no
// limit, with which it fills its caches.
func (w *worker) stream() (int, error) {
	end, limit := clientv3.GetPrefixRangeEnd(w.Prefix), int64(w.draw(w.Batch))
	var revision int64
	for from, listed := w.Prefix, 0; ; {
		pages, err := w.GetStream(w.ctx, from, clientv3.WithRange(end), clientv3.WithLimit(limit), clientv3.WithRev(revision))
		if err != nil {
			return 0, err
		}
		var last clientv3.RangeStreamResponse
		for last = range pages {
			if err := last.Err(); err != nil {
				return 0, err
			}
			listed += len(last.Kvs)
		}
		if !last.GetMore() {
			return expect(listed, w.Objects)
		}
		if revision == 0 {
			revision = last.Header.Revision
		}
		from = string(last.Kvs[len(last.Kvs)-1].Key) + "\x00"
	}
}

func (w *worker) deleteAll() (int, error) {
	answer, err := w.Delete(w.ctx, w.Prefix, clientv3.WithPrefix())
	if err != nil {
		return 0, err
	}
	return expect(int(answer.Deleted), w.Objects)
}

type jsonRequest struct {
	Key   []byte `json:"key"`
	Value []byte `json:"value,omitempty"`
}

func (w *worker) jsonPut() (int, error) {
	return w.post("put", jsonRequest{[]byte(w.anyKey()), []byte(w.value())}, `"revision"`)
}

func (w *worker) jsonGet() (int, error) {
	return w.post("range", jsonRequest{Key: []byte(w.anyKey())}, `"value"`)
}

func (w *worker) post(call string, request jsonRequest, wantedField string) (int, error) {
	text, err := json.Marshal(request)
	if err != nil {
		return 0, err
	}
	post, err := http.NewRequestWithContext(w.ctx, "POST", "http://"+w.Endpoint+"/v3/kv/"+call, bytes.NewReader(text))
	if err != nil {
		return 0, err
	}
	post.Header.Set("Content-Type", "application/json")
	answer, err := gateway.Do(post)
	if err != nil {
		return 0, err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err == nil && (answer.StatusCode != http.StatusOK || !bytes.Contains(body, []byte(wantedField))) {
		err = fmt.Errorf("%s: %.200s", answer.Status, body)
	}
	return 1, err
}
