terraform {
  required_providers {
    numax = { source = "example.com/numax/numax" }
  }
}

variable "endpoint" {
  description = "URL of the node's API listener."
  default     = "http://127.0.0.1:9102"
}

variable "component" {
  description = "Path of the component. `numax build` puts its policy beside it."
  default     = "../visits-rust/target/visits-rust.wasm"
}

variable "peers" {
  description = "Cluster addresses of other nodes."
  type        = set(string)
  default     = []
}

# The admin token comes from NX_API_TOKEN.
provider "numax" {
  endpoint = var.endpoint
}

resource "numax_module" "visits" {
  name      = "visits"
  component = var.component
  policy    = file("${trimsuffix(var.component, ".wasm")}.policy.toml")
}

resource "numax_peer" "other" {
  for_each = var.peers
  address  = each.value
}

# The node opens its HTTP listener when the first module starts.
data "numax_node" "this" {
  depends_on = [numax_module.visits]
}

output "url" {
  value = lookup(data.numax_node.this.listeners, "http", null)
}
