package main

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema/planmodifier"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema/stringplanmodifier"
	"github.com/hashicorp/terraform-plugin-framework/types"
)

// peerResource is numax_peer: an address that the node dials.
type peerResource struct{ api *client }

type peerModel struct {
	Address types.String `tfsdk:"address"`
	ID      types.String `tfsdk:"id"`
}

type peerAddress struct {
	Address string `json:"address"`
}

func newPeerResource() resource.Resource { return &peerResource{} }

func (*peerResource) Metadata(_ context.Context, req resource.MetadataRequest, resp *resource.MetadataResponse) {
	resp.TypeName = req.ProviderTypeName + "_peer"
}

func (*peerResource) Schema(_ context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	resp.Schema = schema.Schema{
		Description: "The address of another node that this node connects to.",
		Attributes: map[string]schema.Attribute{
			"address": schema.StringAttribute{
				Description:   "HOST:PORT or NODE_ID@HOST:PORT.",
				Required:      true,
				PlanModifiers: []planmodifier.String{stringplanmodifier.RequiresReplace()},
			},
			"id": schema.StringAttribute{Description: "The address as the node stores it.", Computed: true},
		},
	}
}

func (r *peerResource) Configure(_ context.Context, req resource.ConfigureRequest, _ *resource.ConfigureResponse) {
	r.api, _ = req.ProviderData.(*client) // nil during validation
}

func (r *peerResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	var plan peerModel
	if resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...); resp.Diagnostics.HasError() {
		return
	}
	var added peerAddress
	content, err := json.Marshal(peerAddress{plan.Address.ValueString()})
	if err == nil {
		err = r.api.call(ctx, http.MethodPost, "peers", requestBody{"application/json", content}, &added)
	}
	if err != nil {
		resp.Diagnostics.AddError("Cannot add the peer", err.Error())
		return
	}
	plan.ID = types.StringValue(added.Address)
	resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
}

func (r *peerResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	var state peerModel
	if resp.Diagnostics.Append(req.State.Get(ctx, &state)...); resp.Diagnostics.HasError() {
		return
	}
	var addresses []peerAddress
	if err := r.api.get(ctx, "peer-addresses", &addresses); err != nil {
		resp.Diagnostics.AddError("Cannot list the peers", err.Error())
	} else if !slices.Contains(addresses, peerAddress{state.ID.ValueString()}) {
		resp.State.RemoveResource(ctx)
	}
}

// Update is never called, because a new address replaces the resource.
func (*peerResource) Update(context.Context, resource.UpdateRequest, *resource.UpdateResponse) {}

func (r *peerResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	var state peerModel
	if resp.Diagnostics.Append(req.State.Get(ctx, &state)...); resp.Diagnostics.HasError() {
		return
	}
	if err := r.api.delete(ctx, "peers/"+url.PathEscape(state.ID.ValueString())); err != nil {
		resp.Diagnostics.AddError("Cannot remove the peer", err.Error())
	}
}
