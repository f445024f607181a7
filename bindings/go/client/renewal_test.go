package client_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"wkim/client"
)

func TestAClientOutlivesItsToken(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	s := server{t, t.TempDir(), "ws://" + freeAddress(), freeAddress(), freeAddress()}
	s.start()
	var issued atomic.Int32
	logins := make(chan struct{}, 100)
	bot := ok(client.Dial(ctx, client.Options{URLs: []string{s.ws}, UID: "bot", OnConnect: func() { logins <- struct{}{} },
		TokenFunc: func(context.Context) (string, error) {
			token := fmt.Sprint("t", issued.Add(1))
			s.await("POST", "/user/token", fmt.Sprintf(`{"uid": "bot", "token": %q, "expire": 5}`, token), "")
			return token, nil
		}}))
	defer bot.Close()
	for i := 0; i < 2; i++ {
		select {
		case <-logins:
		case <-ctx.Done():
			t.Fatal("the client has not logged in again")
		}
	}
	ok(bot.Send(ctx, client.Outgoing{Channel: client.Person("ann"), Payload: client.Text("later")}))
}
