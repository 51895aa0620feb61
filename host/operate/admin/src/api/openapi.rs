//! The parts of the OpenAPI document that all operations share.

use numax_api_types::Level;
use utoipa::openapi::security::{Http, HttpAuthScheme, SecurityScheme};
use utoipa::openapi::{Content, OpenApi, Ref, ResponseBuilder};

use super::error::ProblemDetails;

#[derive(utoipa::OpenApi)]
#[openapi(
    info(title = "numax API", version = "1", description = "Manages one running numax node. See docs/guides/api.md."),
    servers((url = "http://127.0.0.1:9102")),
    security(("token" = [])),
    components(schemas(ProblemDetails, Level)),
)]
struct Base;

pub(super) fn base() -> OpenApi {
    <Base as utoipa::OpenApi>::openapi()
}

/// Adds the security scheme, and the error response to each operation.
pub(super) fn complete(mut document: OpenApi) -> OpenApi {
    document.info.contact = None;
    let problem = ResponseBuilder::new()
        .description("The request failed. The `detail` field says why and what to do.")
        .content("application/problem+json", Content::new(Some(Ref::from_schema_name("ProblemDetails"))));
    let components = document.components.get_or_insert_default();
    components.add_security_scheme("token", SecurityScheme::Http(Http::new(HttpAuthScheme::Bearer)));
    components.responses.insert("Problem".to_owned(), problem.into());
    for path in document.paths.paths.values_mut() {
        for operation in
            [&mut path.get, &mut path.put, &mut path.post, &mut path.delete].into_iter().flatten()
        {
            for class in ["4XX", "5XX"] {
                operation
                    .responses
                    .responses
                    .insert(class.to_owned(), Ref::from_response_name("Problem").into());
            }
        }
    }
    document
}
