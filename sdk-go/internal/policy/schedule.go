//go:build !wasm

package policy

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

const day = 24 * time.Hour

// searchedDays covers the next 29th of February, which can be eight years away.
const searchedDays = 9 * 366

var nicknames = map[string]string{
	"@YEARLY": "0 0 1 1 *", "@ANNUALLY": "0 0 1 1 *", "@MONTHLY": "0 0 1 * *", "@WEEKLY": "0 0 * * 0", "@DAILY": "0 0 * * *", "@HOURLY": "0 * * * *",
}

// field is the range of one field of a cron expression, and the names of its values.
type field struct {
	least, most int
	names       string
}

var (
	fields    = []field{{0, 59, ""}, {0, 23, ""}, {1, 31, ""}, {1, 12, "JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC"}, {0, 7, "SUN MON TUE WED THU FRI SAT"}}
	fieldItem = regexp.MustCompile(`^(?:\*|(\d+)(?:-(\d+))?)(?:/(\d+))?$`)
)

// values are those that a text lists, in ascending order; nil if it cannot be read.
func (f field) values(text string) (values []int) {
	if strings.HasPrefix(f.names, "SUN") {
		text = strings.ReplaceAll(text, "-SUN", "-7")
	}
	for i, name := range strings.Fields(f.names) {
		text = strings.ReplaceAll(text, name, strconv.Itoa(f.least+i))
	}
	number := func(text string, otherwise int) int {
		n, _ := strconv.Atoi(cmp.Or(text, strconv.Itoa(otherwise)))
		return n
	}
	for _, item := range strings.Split(text, ",") {
		parts := fieldItem.FindStringSubmatch(item)
		if parts == nil {
			return nil
		}
		first, last, step := parts[1], parts[2], parts[3]
		if step == "" {
			last = cmp.Or(last, first)
		}
		from, to, by := number(first, f.least), number(last, f.most), min(number(step, 1), 100)
		if from < f.least || from > to || to > f.most || by == 0 {
			return nil
		}
		for value := from; value <= to; value += by {
			values = append(values, value)
		}
	}
	slices.Sort(values)
	return values
}

// NextOccurrence is the schedule's first occurrence after a time, by the rules of host/base/cron. A skipped local time runs when the
// clocks jump, and a repeated one only the first time.
func (q Queue) NextOccurrence(after time.Time) (time.Time, error) {
	text := strings.ToUpper(strings.TrimSpace(q.Schedule))
	texts := strings.Fields(cmp.Or(nicknames[text], text))
	values := make([][]int, len(fields))
	for i, f := range fields {
		if len(texts) == len(fields) {
			values[i] = f.values(texts[i])
		}
		if values[i] == nil {
			return after, errors.New("it reads five fields of numbers, names, *, lists, ranges and steps")
		}
	}
	zone, err := time.LoadLocation(q.Timezone)
	if err != nil || zone == time.Local {
		return after, fmt.Errorf(`Go has no data for the time zone %q; check its spelling, or import _ "time/tzdata" in the test`, q.Timezone)
	}
	offset := func(t time.Time) time.Duration {
		_, seconds := t.In(zone).Zone()
		return time.Duration(seconds) * time.Second
	}
	// A local time is held as if it were UTC.
	local := func(t time.Time) time.Time { return t.UTC().Add(offset(t)) }
	start := local(after)
	for days := range searchedDays {
		date := start.Truncate(day).AddDate(0, 0, days)
		isDay := slices.Contains(values[2], date.Day())
		isWeekday := slices.ContainsFunc(values[4], func(weekday int) bool { return weekday%7 == int(date.Weekday()) })
		matches := isDay && isWeekday || (isDay || isWeekday) && texts[2] != "*" && texts[4] != "*"
		if !matches || !slices.Contains(values[3], int(date.Month())) {
			continue
		}
		for _, hour := range values[1] {
			for _, minute := range values[0] {
				wanted := date.Add(time.Duration(60*hour+minute) * time.Minute)
				if !wanted.After(start) {
					continue
				}
				instant := wanted.Add(-max(offset(wanted.Add(-day)), offset(wanted.Add(day))))
				for local(instant).Before(wanted) {
					instant = instant.Add(time.Minute)
				}
				if instant.After(after) {
					return instant, nil
				}
			}
		}
	}
	return after, errors.New("it never matches")
}
