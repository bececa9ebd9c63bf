package main

import (
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nacos-group/nacos-sdk-go/v2/clients"
	"github.com/nacos-group/nacos-sdk-go/v2/common/constant"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"
)

var grayID = "gray-go2-" + os.Getenv("COMPAT_RUN")

func callConfigs(method, path, query string) (string, error) {
	if user := os.Getenv("COMPAT_USER"); user != "" {
		query += "&username=" + user + "&password=" + url.QueryEscape(os.Getenv("COMPAT_PASSWORD"))
	}
	url := fmt.Sprintf("http://%s/nacos/v1/cs/configs%s?dataId=%s&group=%s&%s", nodes[0], path, grayID, group, query)
	request, err := http.NewRequest(method, url, nil)
	if err != nil {
		return "", err
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode != http.StatusOK {
		err = errors.New(string(body))
	}
	return string(body), err
}

// listenInLane returns all contents that the listener gets, each after a space.
func listenInLane(node, lane string) (*atomic.Value, error) {
	param, err := settings([]string{node}, constant.WithAppConnLabels(map[string]string{"lane": lane}))
	if err != nil {
		return nil, err
	}
	client, err := clients.NewConfigClient(param)
	if err != nil {
		return nil, err
	}
	told := new(atomic.Value)
	told.Store("")
	onChange := func(_, _, _, text string) { told.Store(told.Load().(string) + " " + text) }
	return told, client.ListenConfig(vo.ConfigParam{DataId: grayID, Group: group, OnChange: onChange})
}

// gray has a plain client on the first node and one with a label on the second.
func gray() (outcome, error) {
	plain, err := listenInLane(nodes[0], "plain")
	if err != nil {
		return outcome{}, err
	}
	blue, err := listenInLane(nodes[1], "blue")
	if err != nil {
		return outcome{}, err
	}
	for _, step := range [][4]string{
		{"POST", "content=main", " main", " main"},
		{"POST", "content=tagged&tag=other", " main", " main"},
		{"POST", "content=gray&grayName=blue&grayRuleExp=lane%3Dblue", " main", " main gray"},
		{"POST", "content=beta&betaIps=ADDRESS", " main beta", " main gray beta"},
		{"DELETE", "beta=true", " main beta main", " main gray beta gray"},
		{"DELETE", "grayName=blue", " main beta main", " main gray beta gray main"},
	} {
		listed, _ := callConfigs("GET", "/listener", "")
		if address := regexp.MustCompile(`Status":\{"([^"]+)`).FindStringSubmatch(listed); address != nil {
			step[1] = strings.Replace(step[1], "ADDRESS", address[1], 1)
		}
		if _, err := callConfigs(step[0], "", step[1]); err != nil {
			return outcome{}, err
		}
		if err := eventually(step[1], 20*time.Second, func() bool { return plain.Load() == step[2] && blue.Load() == step[3] }); err != nil {
			return outcome{}, fmt.Errorf("%w; told%s and%s", err, plain.Load(), blue.Load())
		}
	}
	return outcome{}, eventually("the node knows that both have it", 20*time.Second, func() bool {
		listed, _ := callConfigs("GET", "/listener", "")
		return strings.Contains(listed, fmt.Sprintf("%x", md5.Sum([]byte("main"))))
	})
}
