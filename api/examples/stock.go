// A client with only the standard library; ../docs/reference/other-languages.md explains it.
package main

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"time"
)

var proxies = []string{"http://127.0.0.1:8080", "http://127.0.0.1:8081"}
var passing = map[int]bool{429: true, 500: true, 502: true, 503: true, 504: true}
var client = http.Client{Timeout: 5 * time.Second}
var current atomic.Int32

func newKey() string {
	random := make([]byte, 16)
	if _, err := rand.Read(random); err != nil {
		log.Fatal(err)
	}
	return fmt.Sprintf(`"%x"`, random)
}

func send(method, path, body, key string) (int, string) {
	mayResend := true
	for attempt, proxy := 0, current.Load(); attempt < 20 && mayResend; attempt++ {
		request, err := http.NewRequest(method, proxies[proxy]+path, strings.NewReader(body))
		if err != nil {
			log.Fatal(err)
		}
		if token := os.Getenv("QUORATE_TOKEN"); token != "" {
			request.Header.Set("Authorization", "Bearer "+token)
		}
		if strings.HasPrefix(path, "/v1/batch") {
			request.Header.Set("Content-Type", "application/json")
		}
		if key != "" {
			request.Header.Set("Idempotency-Key", key)
		}
		answer, err := client.Do(request)
		if err == nil {
			text, err := io.ReadAll(answer.Body)
			answer.Body.Close()
			contention := answer.StatusCode == 409 && strings.Contains(string(text), "/problems/contention")
			if err == nil && !passing[answer.StatusCode] && !contention {
				return answer.StatusCode, string(text)
			}
			mayResend = strings.Contains(string(text), `"not-applied"`)
		} else {
			log.Print(err)
			var failure *net.OpError
			mayResend = errors.As(err, &failure) && failure.Op == "dial"
		}
		// Without a key, a write that arrives late could undo newer ones.
		mayResend = mayResend || key != "" || method == "GET"
		proxy = (proxy + 1) % int32(len(proxies))
		current.Store(proxy)
		time.Sleep(time.Duration(attempt) * 50 * time.Millisecond)
	}
	log.Fatalf("unknown outcome of %s %s, Idempotency-Key %s", method, path, key)
	return 0, ""
}

// The payment's id is its Idempotency-Key, so it counts once however late it is repeated.
func transfer(payment, from, to string, amount uint32) string {
	body, _ := json.Marshal([]map[string]any{
		{"op": "book", "ns": "bank", "key": "account/" + from, "by": -int64(amount), "min": 0, "if-match": "*"},
		{"op": "book", "ns": "bank", "key": "account/" + to, "by": amount, "if-match": "*"},
	})
	status, text := send("POST", "/v1/batch?atomic=1", string(body), payment)
	if status == 200 {
		return "paid"
	} else if status == 412 {
		return "refused: " + text
	}
	// Other refusals say nothing about an earlier attempt.
	return "unknown, so remove the cause and repeat this payment: " + text
}

func main() {
	status, _ := send("PUT", "/v1/kv/bank/k", "one", newKey())
	_, value := send("GET", "/v1/kv/bank/k", "", "")
	_, sum := send("POST", "/v1/counters/bank/stock:add", `{"by": -1, "min": 0}`, newKey())
	_, added := send("POST", "/v1/sets/social/buyers:add", `{"elements": ["ada"]}`, "")
	fmt.Printf("%d\n%s\n%s%s", status, value, sum, added)
	fmt.Println(transfer("rent-may", "ada", "ben", 30))
}
