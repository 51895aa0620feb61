//go:build !wasm

package memory

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	host "numax.dev/sdk/internal/bind/numax_runtime_sql"
	"numax.dev/sdk/internal/policy"
)

// sqlFunctions are those that the host allows.
const sqlFunctions = `
	abs char coalesce concat concat_ws format glob hex if ifnull iif instr length like likelihood likely lower ltrim max min
	nullif octet_length printf quote replace round rtrim sign substr substring trim typeof unicode unlikely upper zeroblob
	acos acosh asin asinh atan atan2 atanh ceil ceiling cos cosh degrees exp floor ln log log10 log2 mod pi pow power radians
	sin sinh sqrt tan tanh trunc
	avg count group_concat string_agg sum total
	cume_dist dense_rank first_value lag last_value lead nth_value ntile percent_rank rank row_number
	date datetime julianday strftime time timediff unixepoch
	-> ->> json json_array json_array_length json_extract json_group_array json_group_object json_insert json_object json_quote
	json_remove json_replace json_set json_type json_valid
	bm25 highlight match snippet`

const (
	onlySelect   = "only SELECT statements are allowed; to change a row, write the value that it comes from"
	onlyDeclared = "a query can read only the tables that the module's policy declares under [tables]"
)

var (
	// dateFunctions has the arguments that are time values.
	dateFunctions = map[string][]int{"date": {0}, "datetime": {0}, "julianday": {0}, "strftime": {1}, "time": {0}, "timediff": {0, 1}, "unixepoch": {0}}

	// readsClock matches a literal that means the current time, or a call without a time value.
	readsClock = regexp.MustCompile(`(?i)'now'|\b(date|datetime|julianday|time|unixepoch)\s*\(\s*('subsec(ond)?'|\))|\bstrftime\s*\(\s*('[^']*'|\?\d*)\s*(,\s*'subsec(ond)?'|\))`)

	// sqlToken matches white space, a comment, a string, a quoted name, a placeholder, a word, or any other character.
	sqlToken = regexp.MustCompile(`(?s)\s+|--[^\n]*|/\*.*?(?:\*/|$)|'[^']*'|"[^"]*"|\x60[^\x60]*\x60|\[[^\]]*\]|\?\d*|[:@$]?\w[\w$]*|.`)
)

// statement is one SELECT statement, with one parameter for each placeholder.
type statement struct {
	text       string
	parameters []any
}

// parseStatement checks what drivers do not check. It numbers named placeholders, because the host binds them by position.
func parseStatement(text string, values []host.Value) (s statement) {
	count, numbers, hasBegun, hasEnded := 0, map[string]int{}, false, false
	for _, token := range sqlToken.FindAllString(text, -1) {
		switch {
		case strings.TrimSpace(token) == "" || strings.HasPrefix(token, "--") || strings.HasPrefix(token, "/*"):
		case !hasBegun:
			hasBegun = true
			require(slices.Contains([]string{"select", "with", "values"}, strings.ToLower(token)), onlySelect)
		case hasEnded || token == ";":
			hasEnded = true
			require(token == ";", "the query has several statements; pass one SELECT statement")
		case token == "?":
			count++
		case token[0] == '?':
			number, _ := strconv.Atoi(token[1:]) // SQLite refuses a number that is too large
			count = max(count, number)
		case len(token) > 1 && strings.ContainsAny(token[:1], ":@$"):
			if numbers[token] == 0 {
				count++
				numbers[token] = count
			}
			token = fmt.Sprintf("?%d", numbers[token])
		}
		if !hasEnded {
			s.text += token
		}
	}
	require(hasBegun, "the query is empty; pass one SELECT statement")
	require(count == len(values), "the query needs one parameter for each placeholder: expected %d, got %d", count, len(values))
	for _, value := range values {
		s.parameters = append(s.parameters, parameter(value))
	}
	return s
}

// check refuses what the host refuses. It looks at the compiled program, and is no security boundary.
func (s statement) check(d *database, tables []policy.Table) {
	names := []string{"json_each", "json_tree"}
	for _, table := range tables {
		names = append(names, table.Names()...)
	}
	virtualTables := map[string]bool{}
	for _, name := range names {
		program, err := d.explain(statement{text: "SELECT * FROM [" + name + "]"})
		mustBuild(err)
		for _, step := range program {
			virtualTables[step.p4] = virtualTables[step.p4] || step.opcode == "VOpen"
		}
	}
	program, err := d.explain(s.withStrictNames())
	require(err == nil, "%v", err)
	for _, step := range program {
		switch step.opcode {
		case "Transaction":
			require(step.p2 == "0", onlySelect)
		case "OpenRead":
			require(step.p2 != "1", onlyDeclared) // page 1 holds SQLite's schema table
		case "VOpen":
			require(virtualTables[step.p4], onlyDeclared)
		case "Function", "PureFunc", "AggStep":
			s.checkFunction(step, program)
		}
	}
}

// withStrictNames puts backticks around double-quoted names. SQLite cannot take those for strings, and neither does the host.
func (s statement) withStrictNames() statement {
	s.text = sqlToken.ReplaceAllStringFunc(s.text, func(token string) string {
		if len(token) < 2 || token[0] != '"' {
			return token
		}
		return "`" + strings.ReplaceAll(token[1:len(token)-1], "`", "``") + "`"
	})
	return s
}

func (s statement) checkFunction(call instruction, program []instruction) {
	name, _, _ := strings.Cut(call.p4, "(")
	isAllowed := slices.Contains(strings.Fields(sqlFunctions), name)
	require(isAllowed, "a query cannot call %s(); compute the value in the module and pass it as a parameter", name)
	number := func(operand string) int { n, _ := strconv.Atoi(operand); return n }
	// A call's P1 marks its constant arguments, and P2 is the register of its first one.
	passesNow := func(load instruction) bool {
		isTime := load.opcode == "Variable" && call.p1 != "0" && slices.Contains(dateFunctions[name], number(load.p2)-number(call.p2))
		return isTime && slices.Contains([]string{"now", "subsec", "subsecond"}, strings.ToLower(fmt.Sprint(s.parameters[number(load.p1)-1])))
	}
	asksForNow := dateFunctions[name] != nil && (readsClock.MatchString(s.text) || slices.ContainsFunc(program, passesNow))
	require(!asksForNow, "a query cannot read the clock; pass the current time as a parameter")
}
