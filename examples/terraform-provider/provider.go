package main

import (
	"cmp"
	"context"
	"os"

	"github.com/hashicorp/terraform-plugin-framework/datasource"
	"github.com/hashicorp/terraform-plugin-framework/provider"
	"github.com/hashicorp/terraform-plugin-framework/provider/schema"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"
)

// numaxProvider connects to one node. Releases reach the rest of its cluster from there.
type numaxProvider struct{}

type providerModel struct {
	Endpoint types.String `tfsdk:"endpoint"`
	Token    types.String `tfsdk:"token"`
	CACert   types.String `tfsdk:"ca_cert"`
}

func newProvider() provider.Provider { return numaxProvider{} }

func (numaxProvider) Metadata(_ context.Context, _ provider.MetadataRequest, resp *provider.MetadataResponse) {
	resp.TypeName = "numax"
}

func (numaxProvider) Schema(_ context.Context, _ provider.SchemaRequest, resp *provider.SchemaResponse) {
	resp.Schema = schema.Schema{Attributes: map[string]schema.Attribute{
		"endpoint": schema.StringAttribute{
			Description: "URL of the node's API listener, such as http://127.0.0.1:9102.",
			Required:    true,
		},
		"token": schema.StringAttribute{
			Description: "The node's admin token. Defaults to the NX_API_TOKEN environment variable.",
			Optional:    true,
			Sensitive:   true,
		},
		"ca_cert": schema.StringAttribute{
			Description: "PEM certificates to trust instead of the system's.",
			Optional:    true,
		},
	}}
}

func (numaxProvider) Configure(ctx context.Context, req provider.ConfigureRequest, resp *provider.ConfigureResponse) {
	var config providerModel
	if resp.Diagnostics.Append(req.Config.Get(ctx, &config)...); resp.Diagnostics.HasError() {
		return
	}
	if !req.Config.Raw.IsFullyKnown() {
		resp.Diagnostics.AddError("The provider's settings are not known yet",
			"Apply the resources that they depend on first, with -target.")
		return
	}
	token := cmp.Or(config.Token.ValueString(), os.Getenv("NX_API_TOKEN"))
	api, err := newClient(config.Endpoint.ValueString(), token, config.CACert.ValueString())
	if err != nil {
		resp.Diagnostics.AddError("Invalid provider settings", err.Error())
		return
	}
	resp.ResourceData, resp.DataSourceData = api, api
}

func (numaxProvider) Resources(context.Context) []func() resource.Resource {
	return []func() resource.Resource{newModuleResource, newPeerResource, newReleaseResource}
}

func (numaxProvider) DataSources(context.Context) []func() datasource.DataSource {
	return []func() datasource.DataSource{newNodeDataSource}
}
