// Package env holds the settings that the Go examples share.
package env

import (
	"log"
	"os"
	"strings"
)

var (
	// Fixed selects the corrected twin.
	Fixed = os.Getenv("FIXED") == "1"
	// Brokers are the bootstrap servers.
	Brokers = strings.Split(Required("KAFKA_BOOTSTRAP_SERVERS"), ",")
)

// Required returns an environment variable, or exits if it is not set.
func Required(name string) string {
	value := os.Getenv(name)
	if value == "" {
		log.Fatalf("%s is not set", name)
	}
	return value
}
