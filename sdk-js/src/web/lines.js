// The lines of a `Headers` object. Messages have few lines, and the engine searches and copies arrays faster than maps.

/** Names are in lower case. Names and values are already checked. */
export class Lines {
  /**
   * @param {string[]} names
   * @param {string[]} values the value for each entry of `names`
   * @param {boolean} isPlain whether all values are known to be printable ASCII
   */
  constructor(names, values, isPlain) {
    this.names = names;
    this.values = values;
    this.isPlain = isPlain;
    /** The result of `sorted`, until the next change. @type {[string, string][] | undefined} */
    this.pairs = undefined;
  }

  /** @type {(name: string, value: string) => void} */
  append(name, value) {
    this.names.push(name);
    this.values.push(value);
    this.pairs = undefined;
  }

  /** @type {(name: string, value: string) => void} */
  set(name, value) {
    if (this.names.includes(name)) this.delete(name);
    this.append(name, value);
  }

  /** @param {string} name */
  delete(name) {
    const { names, values } = this;
    for (let at = names.indexOf(name); at >= 0; at = names.indexOf(name, at)) {
      names.splice(at, 1);
      values.splice(at, 1);
    }
    this.pairs = undefined;
  }

  /**
   * The combined values of a name.
   * @param {string} name
   */
  get(name) {
    const { names, values } = this;
    let at = names.indexOf(name);
    if (at < 0) return null;
    let value = values[at];
    while ((at = names.indexOf(name, at + 1)) >= 0) value += (name === 'cookie' ? '; ' : ', ') + values[at];
    return value;
  }

  setCookies() {
    return this.values.filter((_, at) => this.names[at] === 'set-cookie');
  }

  /** The pairs that an iterator yields: sorted by name, and combined except for Set-Cookie. */
  sorted() {
    if (this.pairs) return this.pairs;
    const names = this.names.length > 1 ? this.names.toSorted() : this.names;
    /** @type {[string, string][]} */
    const pairs = [];
    for (let i = 0; i < names.length; i++) {
      const name = names[i];
      if (i > 0 && name === names[i - 1]) continue;
      if (name === 'set-cookie') for (const value of this.setCookies()) pairs.push([name, value]);
      else pairs.push([name, /** @type {string} */ (this.get(name))]);
    }
    return (this.pairs = pairs);
  }
}
