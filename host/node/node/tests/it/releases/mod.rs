//! Releases on real nodes. The test signs records as the command line does.

mod cluster;
mod refusals;
mod restored;
mod site;
mod values;
