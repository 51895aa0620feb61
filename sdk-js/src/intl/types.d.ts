// The tables that tools/unicode makes during a build.

export type Options = Record<string, any>;

export interface NormalizationTable {
  canonical: Record<string, string>;
  /** Only where it differs from the canonical decomposition. */
  compatible: Record<string, string>;
  /** The composite of each pair of characters. */
  composed: Record<string, string>;
  /** Numbers in the order of the combining classes. Starters have none. */
  classes: Record<string, number>;
}

export interface PropertyTable {
  /** Canonical names, by alias. */
  names: Record<string, string>;
  /** An index into `sets` for each property value. Binary properties are values of the name `''`. */
  values: Record<string, Record<string, number>>;
  /** JSON arrays: the distances between the code points at which membership changes. */
  sets: string[];
  /** For properties of strings, by index: the strings, separated by `|`. */
  strings: Record<number, string>;
}

/** Primary, secondary and tertiary weight, and the case: 0 for lower, then mixed and upper. */
export type Weights = [number, number, number, number];

export interface CollationTable {
  /** One character for each primary weight, which is its index. */
  order: string;
  /** A line `\nTEXT\tJSON` with the `Weights[]` of each other character, and of each contraction. */
  others: string;
  /** Sequences that sort as a unit, by their first character and longest first. */
  contractions: Record<string, string[]>;
  /** The decimal digits of all scripts. */
  digits: string;
  /** Primary weights below this one are spaces and punctuation. */
  firstSymbol: number;
  /** Whether accents are compared from the end, as in Canadian French. */
  backwards: boolean;
  defaults: Options;
}

/** A literal with its text, a named field with an index into `names`, or a number with its least digits. */
export type DatePart = [type: string, detail: any];

export interface DatePattern {
  parts: DatePart[];
  resolved: Options;
}

export interface DateTable {
  calendar: string;
  numberingSystem: string;
  digits: string[];
  /** Whether `format` writes a space for U+202F. */
  plainSpaces: boolean;
  /** The options that make up a key of `index`. `hourCycle` may also hold the value of `hour12`. */
  fields: string[];
  /** Indices into `patterns`. */
  index: Record<string, number>;
  /** For a key without time options: a pattern whose part `time` stands for the time. */
  withTime: Record<string, number>;
  /** Each is a `DatePattern` in JSON. */
  patterns: string[];
  names: string[][];
  /** By style and zone: the name of each of the zone's periods, separated by `|`. */
  zoneNames: Record<string, Record<string, string>>;
}

export interface ZoneTable {
  /** By lower-case name: the canonical name, and an index into `rules`. */
  zones: Record<string, [string, number]>;
  /** JSON: the UTC offset of each period, the times of the transitions, and the period before each. All in seconds. */
  rules: string[];
}
