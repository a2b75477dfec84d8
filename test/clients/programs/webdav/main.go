// Go's WebDAV server, which empties a file when a PUT begins and then writes in place.
// Arguments: the address, the path of the files, and their folder.
package main

import (
	"log"
	"net/http"
	"os"

	"golang.org/x/net/webdav"
)

func main() {
	address, path, folder := os.Args[1], os.Args[2], os.Args[3]
	files := &webdav.Handler{Prefix: path, FileSystem: webdav.Dir(folder), LockSystem: webdav.NewMemLS()}
	log.Fatal(http.ListenAndServe(address, files))
}
