// Signs a GET for hmac-auth in each of Go's layouts for dates, and prints the statuses.
//
//	hmac-client URL USERNAME SECRET AGE
package main

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"log"
	"net/http"
	"os"
	"time"
)

func main() {
	age, err := time.ParseDuration(os.Args[4])
	if err != nil {
		log.Fatal(err)
	}
	now := time.Now().Add(-age).UTC()
	india := now.In(time.FixedZone("IST", 330*60))
	for _, date := range []string{
		now.Format(time.RFC1123),
		now.Format(time.RFC1123Z),
		now.Format(http.TimeFormat),
		now.Format(time.RFC850),
		now.Format(time.ANSIC),
		india.Format(time.RFC1123Z),
	} {
		fmt.Println(send(os.Args[1], os.Args[2], os.Args[3], date))
	}
}

func send(url, username, secret, date string) int {
	request, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		log.Fatal(err)
	}
	mac := hmac.New(sha256.New, []byte(secret))
	fmt.Fprintf(mac, "date: %s\nGET %s HTTP/1.1", date, request.URL.RequestURI())
	request.Header.Set("Date", date)
	request.Header.Set("Authorization", fmt.Sprintf(
		`hmac username="%s", algorithm="hmac-sha256", headers="date request-line", signature="%s"`,
		username, base64.StdEncoding.EncodeToString(mac.Sum(nil))))
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		log.Fatal(err)
	}
	defer response.Body.Close()
	return response.StatusCode
}
