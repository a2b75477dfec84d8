// The handler and the file store of tusd, without its stores for clouds.
// Arguments: the address, the path of the uploads, and their folder.
package main

import (
	"log"
	"net/http"
	"os"

	"github.com/tus/tusd/v2/pkg/filestore"
	"github.com/tus/tusd/v2/pkg/handler"
	"github.com/tus/tusd/v2/pkg/memorylocker"
)

func main() {
	address, path, folder := os.Args[1], os.Args[2], os.Args[3]
	parts := handler.NewStoreComposer()
	filestore.New(folder).UseIn(parts)
	memorylocker.New().UseIn(parts)
	uploads, err := handler.NewHandler(handler.Config{BasePath: path, StoreComposer: parts})
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(http.ListenAndServe(address, http.StripPrefix(path, uploads)))
}
