package guest

import (
	"fmt"
	"os"
	"strings"

	"numax.dev/sdk/internal/bind/numax_runtime_changes"
	"numax.dev/sdk/internal/bind/numax_runtime_cluster"
	"numax.dev/sdk/internal/bind/numax_runtime_messaging"
	"numax.dev/sdk/internal/bind/numax_runtime_request_handler"
	"numax.dev/sdk/internal/bind/wasi_http_types"
	"numax.dev/sdk/internal/leftovers"
	"numax.dev/sdk/internal/wit/types"
)

type outcome = types.Result[types.Unit, string]

// told is what f returns, for an export. The host takes back what the turn wrote that fails.
func told(f func() error) outcome {
	start()
	if err := f(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		// What is not UTF-8 would trap at the border, and the operator would see that instead.
		return types.Err[types.Unit](strings.ToValidUTF8(err.Error(), "\ufffd"))
	}
	return types.Ok[types.Unit, string](types.Unit{})
}

// The generated exports call the functions below.

// Init begins.
func Init() outcome { return told(Here.Begin) }

// Shutdown ends.
func Shutdown() outcome { return told(Here.End) }

// OnTick says that a timer is due.
func OnTick(name string, _ uint64) outcome {
	return told(func() error {
		for _, timer := range Here.Timers {
			if timer.Name == name {
				return timer.Call()
			}
		}
		return nil
	})
}

// OnChange tells of changes.
func OnChange(changes []numax_runtime_changes.Change) outcome {
	return told(func() error { return Each(Here.Changes, changes) })
}

// OnMessage tells of a message.
func OnMessage(message numax_runtime_messaging.Message) outcome {
	return told(func() error { return Each(Here.Messages, message) })
}

// OnPeer tells of a member.
func OnPeer(peer numax_runtime_cluster.Peer) outcome {
	return told(func() error { return Each(Here.Peers, peer) })
}

// Run runs the command.
func Run() types.Result[types.Unit, types.Unit] {
	if told(Here.Command).IsErr() {
		return types.Err[types.Unit](types.Unit{})
	}
	return types.Ok[types.Unit, types.Unit](types.Unit{})
}

// Serve answers a request; onhttp sets it.
var Serve func(*wasi_http_types.IncomingRequest, *wasi_http_types.ResponseOutparam)

// Handle answers a request.
func Handle(request *wasi_http_types.IncomingRequest, out *wasi_http_types.ResponseOutparam) {
	start()
	defer leftovers.Check(leftovers.Goroutines())
	Serve(request, out)
}

// ServeWhole answers a request that comes in one call; onhttp sets it.
var ServeWhole func(method, url string, headers, body []byte, out *wasi_http_types.ResponseOutparam) types.Option[numax_runtime_request_handler.Response]

// Respond answers a request that comes in one call.
func Respond(method, url string, headers, body []byte, out *wasi_http_types.ResponseOutparam) types.Option[numax_runtime_request_handler.Response] {
	start()
	defer leftovers.Check(leftovers.Goroutines())
	return ServeWhole(method, url, headers, body, out)
}
