package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema/planmodifier"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema/stringplanmodifier"
	"github.com/hashicorp/terraform-plugin-framework/types"
)

// releaseResource is numax_release: the current release of a module in the node's cluster.
// The numax program signs and publishes it, so the private key never enters the state.
type releaseResource struct{ api *client }

type releaseModel struct {
	Name        types.String `tfsdk:"name"`
	Component   types.String `tfsdk:"component"`
	KeyFile     types.String `tfsdk:"key_file"`
	Variables   types.Set    `tfsdk:"variables"`
	Checks      types.List   `tfsdk:"checks"`
	FilesSHA256 types.String `tfsdk:"files_sha256"`
	ID          types.String `tfsdk:"id"`
	Number      types.Int64  `tfsdk:"number"`
}

// release is one entry in the response to GET releases.
type release struct {
	ID     string `json:"id"`
	Number int64  `json:"number"`
	Kind   string `json:"kind"`
}

func newReleaseResource() resource.Resource { return &releaseResource{} }

func (*releaseResource) Metadata(_ context.Context, req resource.MetadataRequest, resp *resource.MetadataResponse) {
	resp.TypeName = req.ProviderTypeName + "_release"
}

func (*releaseResource) Schema(_ context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	resp.Schema = schema.Schema{
		Description: "A module that runs on every node of the cluster.",
		Attributes: map[string]schema.Attribute{
			"name": schema.StringAttribute{
				Description:   "Name of the module.",
				Required:      true,
				PlanModifiers: []planmodifier.String{stringplanmodifier.RequiresReplace()},
			},
			"component": schema.StringAttribute{
				Description: "Path of the .wasm file. Its policy and static files are beside it.",
				Required:    true,
			},
			"key_file": schema.StringAttribute{Description: "Path of a key from `numax policy keygen`.", Required: true},
			"variables": schema.SetAttribute{
				Description: "Names of the variables that each node supplies.",
				ElementType: types.StringType,
				Optional:    true,
			},
			"checks": schema.ListAttribute{
				Description: "Requests that the new version must pass before it is published.",
				ElementType: types.StringType,
				Optional:    true,
			},
			"files_sha256": schema.StringAttribute{Description: "Hash of all the module's files.", Computed: true},
			"id":           schema.StringAttribute{Description: "ID of the release.", Computed: true},
			"number":       schema.Int64Attribute{Description: "Number of the release.", Computed: true},
		},
	}
}

func (r *releaseResource) Configure(_ context.Context, req resource.ConfigureRequest, _ *resource.ConfigureResponse) {
	r.api, _ = req.ProviderData.(*client) // nil during validation
}

// ModifyPlan hashes the local files, so that new content at the same path causes an update.
func (*releaseResource) ModifyPlan(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	if req.Plan.Raw.IsNull() {
		return // The module will be removed.
	}
	var plan releaseModel
	if resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...); resp.Diagnostics.HasError() || plan.Component.IsUnknown() {
		return
	}
	hash, err := hashBuild(plan.Component.ValueString())
	if err != nil {
		resp.Diagnostics.AddError("Cannot read the module's files", err.Error())
	} else if hash != plan.FilesSHA256.ValueString() {
		plan.FilesSHA256, plan.ID, plan.Number = types.StringValue(hash), types.StringUnknown(), types.Int64Unknown()
		resp.Diagnostics.Append(resp.Plan.Set(ctx, &plan)...)
	}
}

func (r *releaseResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	var plan releaseModel
	if resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...); resp.Diagnostics.HasError() {
		return
	}
	existing, err := r.current(ctx, &plan)
	if existing != nil {
		err = fmt.Errorf("module %s already has a release; import it or choose another name", plan.Name)
	} else if err == nil {
		err = r.publish(ctx, &plan)
	}
	if err != nil {
		resp.Diagnostics.AddError("Cannot publish the release", err.Error())
		return
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
}

func (r *releaseResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	var state releaseModel
	if resp.Diagnostics.Append(req.State.Get(ctx, &state)...); resp.Diagnostics.HasError() {
		return
	}
	switch live, err := r.current(ctx, &state); {
	case err != nil:
		resp.Diagnostics.AddError("Cannot read the releases", err.Error())
	case live == nil:
		resp.State.RemoveResource(ctx)
	case live.ID != state.ID.ValueString():
		// Somebody published another release. Without the hash, the next plan publishes the configured one again.
		state.FilesSHA256, state.ID, state.Number = types.StringNull(), types.StringValue(live.ID), types.Int64Value(live.Number)
		resp.Diagnostics.Append(resp.State.Set(ctx, &state)...)
	}
}

func (r *releaseResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	var plan releaseModel
	if resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...); resp.Diagnostics.HasError() {
		return
	}
	if err := r.publish(ctx, &plan); err != nil {
		resp.Diagnostics.AddError("Cannot publish the release", err.Error())
		return
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
}

func (r *releaseResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	var state releaseModel
	if resp.Diagnostics.Append(req.State.Get(ctx, &state)...); resp.Diagnostics.HasError() {
		return
	}
	flags := []string{"--cluster", "--key=" + state.KeyFile.ValueString()}
	if err := r.api.runProgram(ctx, "undeploy", flags, state.Name.ValueString()); err != nil {
		resp.Diagnostics.AddError("Cannot remove the module", err.Error())
	}
}

func (*releaseResource) ImportState(ctx context.Context, req resource.ImportStateRequest, resp *resource.ImportStateResponse) {
	resource.ImportStatePassthroughID(ctx, path.Root("name"), req, resp)
}

// current returns the module's current release, or nil if it has none or was removed.
func (r *releaseResource) current(ctx context.Context, model *releaseModel) (*release, error) {
	var list struct {
		Modules []struct {
			Releases []release `json:"releases"`
		} `json:"modules"`
	}
	if err := r.api.get(ctx, "releases?module="+url.QueryEscape(model.Name.ValueString()), &list); err != nil {
		return nil, err
	}
	if len(list.Modules) == 0 || len(list.Modules[0].Releases) == 0 || list.Modules[0].Releases[0].Kind == "removal" {
		return nil, nil
	}
	return &list.Modules[0].Releases[0], nil
}

// publish runs `numax deploy --cluster` and stores the new release in plan.
func (r *releaseResource) publish(ctx context.Context, plan *releaseModel) error {
	hash, err := hashBuild(plan.Component.ValueString())
	if err != nil {
		return err
	}
	if hash != plan.FilesSHA256.ValueString() {
		return errors.New("the module's files changed after the plan was made; plan again")
	}
	flags := []string{"--cluster", "--key=" + plan.KeyFile.ValueString(), "--name=" + plan.Name.ValueString()}
	for _, value := range plan.Variables.Elements() {
		flags = append(flags, "--env="+value.(types.String).ValueString())
	}
	for _, value := range plan.Checks.Elements() {
		flags = append(flags, "--check="+value.(types.String).ValueString())
	}
	if err := r.api.runProgram(ctx, "deploy", flags, plan.Component.ValueString()); err != nil {
		return err
	}
	published, err := r.current(ctx, plan)
	if err != nil {
		return err
	}
	if published == nil {
		return errors.New("another client removed the module during the deployment")
	}
	plan.ID, plan.Number = types.StringValue(published.ID), types.Int64Value(published.Number)
	return nil
}

// hashBuild hashes a component and the files that `numax build` and `numax policy sign` put beside it.
func hashBuild(component string) (string, error) {
	stem := strings.TrimSuffix(component, ".wasm")
	public := stem + ".public"
	if _, err := os.Stat(public); errors.Is(err, fs.ErrNotExist) {
		public = ""
	}
	local, err := readUpload(component, public)
	if err != nil {
		return "", err
	}
	policy, err := os.ReadFile(stem + ".policy.toml")
	if err != nil {
		return "", err
	}
	signature, err := os.ReadFile(stem + ".policy.toml.sig")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	listing := fmt.Appendf(nil, "%s %s %q %q", local.componentHash(), local.filesHash(), policy, signature)
	return fmt.Sprintf("%x", sha256.Sum256(listing)), nil
}
