terraform {
  required_providers {
    numax = { source = "example.com/numax/numax" }
  }
}

variable "endpoint" {
  description = "URL of the API listener of any one node."
  default     = "http://127.0.0.1:9102"
}

variable "component" {
  description = "Path of the component. `numax build` puts its policy beside it."
  default     = "../../visits-rust/target/visits-rust.wasm"
}

variable "key_file" {
  description = "A key from `numax policy keygen`. Every node lists its id in `trusted_keys`."
  type        = string
}

variable "variables" {
  description = "Names of the variables that each node supplies to the module."
  type        = set(string)
  default     = []
}

# The admin token comes from NX_API_TOKEN.
provider "numax" {
  endpoint = var.endpoint
}

resource "numax_release" "visits" {
  name      = "visits"
  component = var.component
  key_file  = var.key_file
  variables = var.variables
  checks    = ["/"]
}

output "release" {
  value = numax_release.visits.number
}
