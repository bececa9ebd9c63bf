package main

import (
	"crypto/md5"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/nacos-group/nacos-sdk-go/v2/clients"
	"github.com/nacos-group/nacos-sdk-go/v2/clients/config_client"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"
)

func configClient(node string) (config_client.IConfigClient, error) {
	param, err := settings([]string{node})
	if err != nil {
		return nil, err
	}
	return clients.NewConfigClient(param)
}

// configs has one client on the first node and one on the second.
func configs() error {
	one, err := configClient(nodes[0])
	if err != nil {
		return err
	}
	other, err := configClient(nodes[1])
	if err != nil {
		return err
	}
	named := vo.ConfigParam{DataId: "compat-go2-" + os.Getenv("COMPAT_RUN"), Group: group}
	publish := func(client config_client.IConfigClient, text, seen string) error {
		param := named
		param.Content, param.CasMd5 = text, seen
		done, err := client.PublishConfig(param)
		if err == nil && !done {
			err = errors.New("the answer is not true")
		}
		return err
	}
	reads := func(client config_client.IConfigClient, text string) error {
		return eventually(text, 20*time.Second, func() bool {
			found, _ := client.GetConfig(named)
			return found == text
		})
	}
	run("config_publish", func() (outcome, error) {
		if found, _ := one.GetConfig(named); found != "" {
			return outcome{}, errors.New("there is one already")
		}
		if err := publish(one, "text: grün", ""); err != nil {
			return outcome{}, err
		}
		return outcome{}, reads(other, "text: grün")
	})
	run("config_listen", func() (outcome, error) {
		var told atomic.Value
		param := named
		param.OnChange = func(_, _, _, text string) { told.Store(text) }
		if err := other.ListenConfig(param); err != nil {
			return outcome{}, err
		}
		time.Sleep(time.Second)
		start := time.Now()
		if err := publish(one, "text: red", ""); err != nil {
			return outcome{}, err
		}
		err := eventually("the listener is called", 20*time.Second, func() bool { return told.Load() == "text: red" })
		return outcome{since(start), "published on another node, until the listener was called"}, err
	})
	run("config_compare", func() (outcome, error) {
		sum := func(text string) string { return fmt.Sprintf("%x", md5.Sum([]byte(text))) }
		if publish(one, "late", sum("text: grün")) == nil {
			return outcome{}, errors.New("replaced what it had not seen")
		}
		if err := publish(other, "text: blue", sum("text: red")); err != nil {
			return outcome{}, err
		}
		return outcome{}, reads(one, "text: blue")
	})
	run("config_remove", func() (outcome, error) {
		if done, err := one.DeleteConfig(named); err != nil || !done {
			return outcome{}, fmt.Errorf("not removed: %v", err)
		}
		return outcome{}, reads(other, "")
	})
	run("config_gray", gray)
	run("config_cancel", func() (outcome, error) { return cancelled(one, named) })
	return nil
}

// cancelled changes a configuration after CancelListenConfig, and then another one. The client does not tell the server that it has
// cancelled, and does not acknowledge the push.
func cancelled(publisher config_client.IConfigClient, named vo.ConfigParam) (outcome, error) {
	listener, err := configClient(nodes[1])
	if err != nil {
		return outcome{}, err
	}
	var lastOfGone, lastOfKept atomic.Value
	gone, kept := named, named
	gone.DataId, gone.OnChange = named.DataId+"-gone", func(_, _, _, text string) { lastOfGone.Store(text) }
	kept.DataId, kept.OnChange = named.DataId+"-kept", func(_, _, _, text string) { lastOfKept.Store(text) }
	publish := func(param vo.ConfigParam, text string) error {
		param.Content = text
		_, err := publisher.PublishConfig(param)
		return err
	}
	err = errors.Join(publish(gone, "one"), publish(kept, "one"), listener.ListenConfig(gone), listener.ListenConfig(kept))
	if err != nil {
		return outcome{}, err
	}
	both := func() bool { return lastOfGone.Load() == "one" && lastOfKept.Load() == "one" }
	if err := eventually("both listeners are called", 20*time.Second, both); err != nil {
		return outcome{}, err
	}
	// The client compares its copies once more, and loses a push that arrives meanwhile.
	time.Sleep(time.Second)
	if err := errors.Join(listener.CancelListenConfig(gone), publish(gone, "two")); err != nil {
		return outcome{}, err
	}
	start := time.Now()
	if err := publish(kept, "two"); err != nil {
		return outcome{}, err
	}
	err = eventually("the other listener is called", 15*time.Second, func() bool { return lastOfKept.Load() == "two" })
	return outcome{since(start), "published after a push without an ack, until the listener was called"}, err
}
