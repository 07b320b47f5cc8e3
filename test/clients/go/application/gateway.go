package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

const (
	listTimeout     = 2 * time.Second
	failedListPause = time.Second
)

type gateway struct {
	client *http.Client
	url    string
	token  string
}

// followGateway lists and then watches, as Patroni does. Only a failed list makes it pause, so it
// spins on a member that answers lists and refuses watches.
func followGateway() {
	config := must(configFrom(*secret))
	server := gateway{
		client: &http.Client{Transport: &http.Transport{TLSClientConfig: config.TLS}},
		url:    config.Endpoints[0],
	}
	server.token = must(server.logIn(config.Username, config.Password))
	for {
		revision, err := server.list()
		if err != nil {
			noteFailure("list", err)
			time.Sleep(failedListPause)
			continue
		}
		note("watch-stream", fields{})
		note("watch-ended", fields{"error": fmt.Sprintf("%.160s", server.watch(revision+1))})
	}
}

func (g gateway) logIn(user, password string) (string, error) {
	var response struct{ Token string }
	request := fields{"name": user, "password": password}
	err := g.call(context.Background(), "auth/authenticate", request, &response)
	return response.Token, err
}

func (g gateway) list() (revision int64, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), listTimeout)
	defer cancel()
	var response struct {
		Header struct {
			Revision int64 `json:",string"`
		}
	}
	err = g.call(ctx, "kv/range", fields{"key": []byte(*watched), "serializable": true}, &response)
	return response.Header.Revision, err
}

// watch returns why the watch has ended.
func (g gateway) watch(from int64) error {
	request := fields{"create_request": fields{"key": []byte(*watched), "start_revision": from}}
	body, err := g.post(context.Background(), "watch", request)
	if err != nil {
		return err
	}
	defer body.Close()
	for lines := json.NewDecoder(body); ; {
		var line struct {
			Error  json.RawMessage
			Result struct {
				Canceled bool
				Events   []struct {
					Kv struct {
						Version int64 `json:",string"`
					}
				}
			}
		}
		if err := lines.Decode(&line); err != nil {
			return err
		}
		if line.Error != nil {
			return errors.New(string(line.Error))
		}
		if line.Result.Canceled {
			return errors.New("canceled")
		}
		for _, event := range line.Result.Events {
			note("event", fields{"version": event.Kv.Version})
		}
	}
}

func (g gateway) call(ctx context.Context, path string, request fields, response any) error {
	body, err := g.post(ctx, path, request)
	if err != nil {
		return err
	}
	defer body.Close()
	return json.NewDecoder(body).Decode(response)
}

func (g gateway) post(ctx context.Context, path string, request fields) (io.ReadCloser, error) {
	body := bytes.NewReader(must(json.Marshal(request)))
	post := must(http.NewRequestWithContext(ctx, http.MethodPost, g.url+"/v3/"+path, body))
	if g.token != "" {
		post.Header.Set("Authorization", g.token)
	}
	response, err := g.client.Do(post)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body)
		return nil, fmt.Errorf("%s: %s", response.Status, text)
	}
	return response.Body, nil
}
