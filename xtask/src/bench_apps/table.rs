//! The table of results, 80 columns wide.

use super::rounds::Turn;
use crate::statistics::median;

/// The width of the names, and of each group of figures.
const GROUP: usize = 18;

/// The name of a kind of request, and each server's turns with it.
pub type Column<'a> = (&'a str, &'a [Vec<Turn>]);

/// A row for each server, with one or two columns in each group. The first server is the reference.
pub fn render(servers: &[&str], columns: &[Column]) -> String {
    let line = |name: &str, groups: [String; 3], memory: &str| {
        format!("{name:GROUP$}{}{memory:>8}\n", groups.map(|group| format!("{group:>GROUP$}")).concat())
    };
    let times = format!("times {}", servers[0]);
    let mut table = line("", ["requests/s".into(), times, "CPU µs/request".into()], "memory");
    let kinds = String::from_iter(columns.iter().map(|(kind, _)| format!("{kind:>8}")));
    table += &line("", [kinds.clone(), kinds.clone(), kinds], "MiB");
    for (server, name) in servers.iter().enumerate() {
        // The median of a figure that is computed from the turns of this server and of the reference in one round.
        let group = |decimals: usize, figure: fn(&Turn, &Turn) -> f64| {
            String::from_iter(columns.iter().map(|(_, turns)| {
                let rounds =
                    turns[server].iter().zip(&turns[0]).map(|(own, reference)| figure(own, reference));
                format!("{:8.decimals$}", median(&Vec::from_iter(rounds)))
            }))
        };
        let groups = [
            group(0, |own, _| own.per_second),
            group(2, |own, reference| own.per_second / reference.per_second),
            group(0, |own, _| own.cpu_micros),
        ];
        let memory_kib =
            columns.iter().flat_map(|(_, turns)| &turns[server]).map(|turn| turn.memory_kib).max();
        table += &line(name, groups, &(memory_kib.unwrap_or(0) >> 10).to_string());
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ratios_come_from_the_same_round_and_the_table_fits() {
        let turn = |rate: u64| Turn {
            per_second: rate as f64,
            cpu_micros: 7.0,
            memory_kib: rate << 10,
            responses: 0,
        };
        // The ratios are 4, 1 and 3. The ratio of the medians would be 2.
        let turns = [[100, 200, 300], [400, 200, 900]].map(|rates| Vec::from(rates.map(turn)));
        let table = render(&["workerd", "javascript, reused"], &[("read", &turns), ("write", &turns)]);
        let row = Vec::from_iter(table.lines().last().unwrap().split_whitespace());
        assert_eq!(row[2..], ["400", "400", "3.00", "3.00", "7", "7", "900"]);
        assert!(table.lines().all(|line| line.chars().count() == 80), "{table}");
    }
}
