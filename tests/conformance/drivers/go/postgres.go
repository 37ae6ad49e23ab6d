// SPDX-License-Identifier: Apache-2.0

// This program runs the benchmark's load with pgx.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"

	"github.com/jackc/pgx/v5"
)

type statementLoad struct {
	load
	ID, Port                                         int
	Host, User, Database, CA, Certificate, SQL, Text string
	PrivateKey                                       string `json:"private_key"`
}

func (op statementLoad) run(ctx context.Context) (object, error) {
	address := fmt.Sprintf("host=%s port=%d user=%s dbname=%s sslmode=verify-ca sslrootcert='%s' sslcert='%s' sslkey='%s'",
		op.Host, op.Port, op.User, op.Database, op.CA, op.Certificate, op.PrivateKey)
	connections := make([]*pgx.Conn, op.InFlight)
	for i := range connections {
		connections[i] = must(pgx.Connect(ctx, address))
		defer connections[i].Close(ctx)
		must(connections[i].Prepare(ctx, "call", op.SQL))
	}
	return op.measure(func(loop int, key string) error {
		var value string
		return connections[loop].QueryRow(ctx, "call", key, op.Text).Scan(&value)
	})
}

func main() {
	var op statementLoad
	for lines := json.NewDecoder(os.Stdin); lines.Decode(&op) == nil; {
		json.NewEncoder(os.Stdout).Encode(object{"id": op.ID, "result": must(op.run(context.Background()))})
	}
}
