// SPDX-License-Identifier: Apache-2.0

// Checks the dashboard on standard input with Grafana's Foundation SDK, which is made from Grafana's schemas.
package main

import (
	"encoding/json"
	"io"
	"log"
	"os"

	"github.com/grafana/grafana-foundation-sdk/go/cog"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
	"github.com/grafana/grafana-foundation-sdk/go/prometheus"
	"github.com/grafana/grafana-foundation-sdk/go/stat"
	"github.com/grafana/grafana-foundation-sdk/go/timeseries"
)

// The strict decoders return an empty list of errors for success, which is not nil.
func must(err error) {
	if err != nil && err.Error() != "" {
		log.Fatal(err)
	}
}

func main() {
	plugins := cog.NewRuntime()
	plugins.RegisterDataqueryVariant(prometheus.VariantConfig())
	plugins.RegisterPanelcfgVariant(stat.VariantConfig())
	plugins.RegisterPanelcfgVariant(timeseries.VariantConfig())

	text, err := io.ReadAll(os.Stdin)
	must(err)
	var board dashboard.Dashboard
	must(new(dashboard.Dashboard).UnmarshalJSONStrict(text))
	must(json.Unmarshal(text, &board))
	must(board.Validate())

	// The decoder of a panel is not strict about this part.
	var parts struct {
		Panels []struct{ FieldConfig json.RawMessage }
	}
	must(json.Unmarshal(text, &parts))
	for _, panel := range parts.Panels {
		must(new(dashboard.FieldConfigSource).UnmarshalJSONStrict(panel.FieldConfig))
	}
}
