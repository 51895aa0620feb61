package main

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/datasource"
	"github.com/hashicorp/terraform-plugin-framework/datasource/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"
)

// nodeDataSource is numax_node: the identity and state of the node.
type nodeDataSource struct{ api *client }

type nodeModel struct {
	ID        *string           `tfsdk:"id" json:"id"`
	Name      *string           `tfsdk:"name" json:"name"`
	Version   string            `tfsdk:"version" json:"version"`
	State     string            `tfsdk:"state" json:"state"`
	Listeners map[string]string `tfsdk:"listeners" json:"listeners"`
}

func newNodeDataSource() datasource.DataSource { return &nodeDataSource{} }

func (*nodeDataSource) Metadata(_ context.Context, req datasource.MetadataRequest, resp *datasource.MetadataResponse) {
	resp.TypeName = req.ProviderTypeName + "_node"
}

func (*nodeDataSource) Schema(_ context.Context, _ datasource.SchemaRequest, resp *datasource.SchemaResponse) {
	resp.Schema = schema.Schema{
		Description: "The node that the provider manages.",
		Attributes: map[string]schema.Attribute{
			"id":      schema.StringAttribute{Description: "The node ID.", Computed: true},
			"name":    schema.StringAttribute{Description: "The node's name, if it has one.", Computed: true},
			"version": schema.StringAttribute{Description: "The numax version.", Computed: true},
			"state":   schema.StringAttribute{Description: "The state, such as ready.", Computed: true},
			"listeners": schema.MapAttribute{
				Description: "The addresses of the open listeners, such as http and cluster.",
				ElementType: types.StringType,
				Computed:    true,
			},
		},
	}
}

func (d *nodeDataSource) Configure(_ context.Context, req datasource.ConfigureRequest, _ *datasource.ConfigureResponse) {
	d.api, _ = req.ProviderData.(*client) // nil during validation
}

func (d *nodeDataSource) Read(ctx context.Context, _ datasource.ReadRequest, resp *datasource.ReadResponse) {
	var node nodeModel
	if err := d.api.get(ctx, "node", &node); err != nil {
		resp.Diagnostics.AddError("Cannot read the node", err.Error())
		return
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &node)...)
}
