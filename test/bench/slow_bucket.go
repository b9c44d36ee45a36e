package main

import (
	"flag"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"
)

// runSlowBucket serves a directory as the S3 bucket "bench". It only serves objects, so a broker reads
// through it what it has written to the directory before. A real server would take the cores that the
// broker and the consumer need.
func runSlowBucket(args []string) error {
	flags := flag.NewFlagSet("slow-bucket", flag.ExitOnError)
	port := flags.Int("port", 0, "the port on 127.0.0.1")
	dir := flags.String("dir", "", "the directory of a file:// bucket")
	delay := flags.Duration("delay", 50*time.Millisecond, "added to each request")
	if err := flags.Parse(args); err != nil {
		return err
	}
	root, err := os.OpenRoot(*dir)
	if err != nil {
		return err
	}
	defer root.Close()
	return http.ListenAndServe(fmt.Sprint("127.0.0.1:", *port), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(*delay)
		serveObject(w, r, root)
	}))
}

func serveObject(w http.ResponseWriter, r *http.Request, root *os.Root) {
	key, ok := strings.CutPrefix(r.URL.Path, "/bench/")
	if !ok || key == "" || r.Method != http.MethodGet {
		http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
		return
	}
	f, err := root.Open(key)
	if err != nil {
		http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
		return
	}
	defer f.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	http.ServeContent(w, r, "", time.Now(), f)
}
