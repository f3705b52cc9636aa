package main

import (
	"context"
	"errors"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"hapax"
)

// serve serves until SIGTERM or an interrupt. Running requests then get 25 seconds to end and be recorded.
func serve(address string, client *hapax.Client) {
	stopping, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	listener, err := net.Listen("tcp", address)
	if err != nil {
		log.Fatal(err)
	}
	log.Print("serving on ", listener.Addr())
	server := new(http.Server)
	go func() {
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			log.Fatal(err)
		}
	}()
	<-stopping.Done()
	stop()
	log.Print("stopping")

	ctx, cancel := context.WithTimeout(context.Background(), 25*time.Second)
	defer cancel()
	if err := errors.Join(server.Shutdown(ctx), client.Shutdown(ctx)); err != nil {
		log.Fatal(err)
	}
}
