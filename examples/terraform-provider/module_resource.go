package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema/planmodifier"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema/stringplanmodifier"
	"github.com/hashicorp/terraform-plugin-framework/types"
)

// moduleResource is numax_module: a component that was uploaded to the node.
type moduleResource struct{ api *client }

type moduleModel struct {
	Name        types.String `tfsdk:"name"`
	Component   types.String `tfsdk:"component"`
	Policy      types.String `tfsdk:"policy"`
	Signature   types.String `tfsdk:"signature"`
	Env         types.Map    `tfsdk:"env"`
	Files       types.String `tfsdk:"files"`
	SHA256      types.String `tfsdk:"sha256"`
	FilesSHA256 types.String `tfsdk:"files_sha256"`
	Version     types.String `tfsdk:"version"`
}

func (m *moduleModel) route() string { return "modules/" + url.PathEscape(m.Name.ValueString()) }

// moduleResponse holds the fields that the responses to GET and PUT have in common.
type moduleResponse struct {
	SHA256  string `json:"sha256"`
	Version string `json:"version"`
}

func newModuleResource() resource.Resource { return &moduleResource{} }

func (*moduleResource) Metadata(_ context.Context, req resource.MetadataRequest, resp *resource.MetadataResponse) {
	resp.TypeName = req.ProviderTypeName + "_module"
}

func (*moduleResource) Schema(_ context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	resp.Schema = schema.Schema{
		Description: "A module that runs on the node.",
		Attributes: map[string]schema.Attribute{
			"name": schema.StringAttribute{
				Description:   "Name of the module.",
				Required:      true,
				PlanModifiers: []planmodifier.String{stringplanmodifier.RequiresReplace()},
			},
			"component": schema.StringAttribute{Description: "Path of the .wasm file.", Required: true},
			"policy":    schema.StringAttribute{Description: "The policy, as TOML text.", Required: true},
			"signature": schema.StringAttribute{Description: "Content of the signature file.", Optional: true},
			"env": schema.MapAttribute{
				Description: "Environment variables. The policy must allow them.",
				ElementType: types.StringType,
				Optional:    true,
				Sensitive:   true,
			},
			"files":        schema.StringAttribute{Description: "Path of a directory of static files.", Optional: true},
			"sha256":       schema.StringAttribute{Description: "Hash of the component.", Computed: true},
			"files_sha256": schema.StringAttribute{Description: "Hash of the static files.", Computed: true},
			"version":      schema.StringAttribute{Description: "The node's ID for this upload.", Computed: true},
		},
	}
}

func (r *moduleResource) Configure(_ context.Context, req resource.ConfigureRequest, _ *resource.ConfigureResponse) {
	r.api, _ = req.ProviderData.(*client) // nil during validation
}

// ModifyPlan hashes the local files, so that new content at the same path causes an update.
func (*moduleResource) ModifyPlan(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	if req.Plan.Raw.IsNull() {
		return // The module will be destroyed.
	}
	var plan moduleModel
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	if resp.Diagnostics.HasError() || plan.Component.IsUnknown() || plan.Files.IsUnknown() {
		return
	}
	local, err := readUpload(plan.Component.ValueString(), plan.Files.ValueString())
	if err != nil {
		resp.Diagnostics.AddError("Cannot read the module's files", err.Error())
		return
	}
	component, files := types.StringValue(local.componentHash()), types.StringValue(local.filesHash())
	if !plan.SHA256.Equal(component) || !plan.FilesSHA256.Equal(files) {
		plan.SHA256, plan.FilesSHA256, plan.Version = component, files, types.StringUnknown()
		resp.Diagnostics.Append(resp.Plan.Set(ctx, &plan)...)
	}
}

func (r *moduleResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	var plan moduleModel
	if resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...); resp.Diagnostics.HasError() {
		return
	}
	// PUT would replace a module that this configuration does not manage.
	err := r.api.get(ctx, plan.route(), nil)
	if err == nil {
		err = fmt.Errorf("module %s already exists; import it or choose another name", plan.Name)
	} else if isNotFound(err) {
		err = r.put(ctx, &plan)
	}
	if err != nil {
		resp.Diagnostics.AddError("Cannot create the module", err.Error())
		return
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
}

func (r *moduleResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	var state moduleModel
	if resp.Diagnostics.Append(req.State.Get(ctx, &state)...); resp.Diagnostics.HasError() {
		return
	}
	var live moduleResponse
	switch err := r.api.get(ctx, state.route(), &live); {
	case isNotFound(err):
		resp.State.RemoveResource(ctx)
	case err != nil:
		resp.Diagnostics.AddError("Cannot read the module", err.Error())
	case live.Version != state.Version.ValueString():
		// Another client uploaded a version, and the API does not return its policy.
		// Clearing the policy makes the next plan upload the configured version again.
		state.Policy = types.StringNull()
		state.SHA256, state.Version = types.StringValue(live.SHA256), types.StringValue(live.Version)
		resp.Diagnostics.Append(resp.State.Set(ctx, &state)...)
	}
}

func (r *moduleResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	var plan moduleModel
	if resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...); resp.Diagnostics.HasError() {
		return
	}
	if err := r.put(ctx, &plan); err != nil {
		resp.Diagnostics.AddError("Cannot update the module", err.Error())
		return
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
}

func (r *moduleResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	var state moduleModel
	if resp.Diagnostics.Append(req.State.Get(ctx, &state)...); resp.Diagnostics.HasError() {
		return
	}
	if err := r.api.delete(ctx, state.route()); err != nil {
		resp.Diagnostics.AddError("Cannot remove the module", err.Error())
	}
}

func (*moduleResource) ImportState(ctx context.Context, req resource.ImportStateRequest, resp *resource.ImportStateResponse) {
	resource.ImportStatePassthroughID(ctx, path.Root("name"), req, resp)
}

// put uploads the planned module and stores the new version in plan.
func (r *moduleResource) put(ctx context.Context, plan *moduleModel) error {
	local, err := readUpload(plan.Component.ValueString(), plan.Files.ValueString())
	if err != nil {
		return err
	}
	if local.componentHash() != plan.SHA256.ValueString() || local.filesHash() != plan.FilesSHA256.ValueString() {
		return errors.New("the module's files changed after the plan was made; plan again")
	}
	fields := url.Values{"policy": {plan.Policy.ValueString()}}
	if !plan.Signature.IsNull() {
		fields.Set("signature", plan.Signature.ValueString())
	}
	for name, value := range plan.Env.Elements() {
		if strings.Contains(name, "=") {
			return fmt.Errorf("env: the name %q must not contain =", name)
		}
		if text, ok := value.(types.String); ok && !text.IsNull() {
			fields.Add("env", name+"="+text.ValueString())
		}
	}
	body, err := local.encode(fields)
	if err != nil {
		return err
	}
	var uploaded moduleResponse
	if err := r.api.call(ctx, http.MethodPut, plan.route(), body, &uploaded); err != nil {
		return err
	}
	plan.Version = types.StringValue(uploaded.Version)
	return nil
}
