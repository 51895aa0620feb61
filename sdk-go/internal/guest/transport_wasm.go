//go:build numax_nethttp

package guest

// numax build sets the tag for programs that import net/http, whose clients then send through the host.
import _ "numax.dev/sdk/internal/outbound"
