//! The wording for modules and their quotas.

use super::Severity;
use crate::format::{count, counted};
use crate::{ModuleFacts, QuotaFacts};

impl ModuleFacts {
    /// How much attention the module's state needs.
    pub fn severity(&self) -> Severity {
        match self.state.as_str() {
            "failing" | "restarting" => Severity::Error,
            "running" if self.refused.is_none() => Severity::Ok,
            _ => Severity::Warning,
        }
    }

    /// What has gone wrong with the module, one sentence each. They may quote the guest.
    pub fn problems(&self) -> Vec<String> {
        let name = &self.name;
        let mut problems = Vec::new();
        if let [.., failed @ (1..)] = self.answers {
            problems.push(format!("{name} responded with a 5xx status: {failed}× across all its versions"));
        }
        for quota in self.quotas.iter().filter(|quota| quota.exceeded > 0) {
            let what = match (&quota.name, quota.guaranteed, quota.limit) {
                // Beside busy neighbours it can be far from its limit, and may only have waited.
                (name, Some(least), Some(most)) => {
                    format!("ran short of {name} (guaranteed {least}, at most {most})")
                }
                (name, _, Some(limit)) => format!("exceeded {name} (now {limit})"),
                (name, _, None) => format!("exceeded {name}"),
            };
            problems.push(format!("{name} {what}: {}×", quota.exceeded));
        }
        for (what, times) in
            [("had calls denied by its policy", self.denials), ("was restarted", self.restarts)]
        {
            problems.extend((times > 0).then(|| format!("{name} {what}: {times}×")));
        }
        if let Some(tables) = &self.tables {
            problems
                .extend(tables.failure.iter().map(|why| format!("{name} cannot update its tables: {why}")));
            problems.extend((tables.misfits > 0).then(|| {
                let values = counted(tables.misfits, "value", "values");
                format!("{name} has {values} of the wrong type in its tables")
            }));
            problems.extend((tables.set_aside > 0).then(|| {
                let rows = counted(tables.set_aside, "row", "rows");
                format!(
                    "{name} has set {rows} aside for breaking its schema; see `numax sql {name} --checks`"
                )
            }));
        }
        let prefix = format!("{name}: ");
        for (what, why) in [("was not reloaded", &self.refused), ("failed last", &self.trouble)] {
            problems.extend(
                why.iter().map(|why| format!("{name} {what}: {}", why.strip_prefix(&prefix).unwrap_or(why))),
            );
        }
        problems
    }
}

impl QuotaFacts {
    /// The used share of the limit, from 0 to 1, if both are known.
    pub fn share(&self) -> Option<f64> {
        Some((self.used? as f64 / self.limit?.max(1) as f64).min(1.0))
    }

    /// Such as `20 of 64`. The name of the quota has the unit.
    pub fn usage(&self) -> String {
        match (self.used.map(count), self.limit.map(count)) {
            (Some(used), Some(limit)) => format!("{used} of {limit}"),
            (Some(used), None) => format!("{used}, no limit"),
            (None, Some(limit)) => format!("limit {limit}"),
            (None, None) => "no limit".to_owned(),
        }
    }
}
