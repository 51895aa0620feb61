// The user's name field, and the list of people in the document.

/**
 * A dark colour for a name. TipTap accepts only hexadecimal colours. A short palette would not do, because CodeMirror
 * redraws a cursor's name only when its colour changes.
 * @param {string} name
 */
function colorOf(name) {
  const hue = [...name].reduce((sum, letter) => (sum * 31 + letter.charCodeAt(0) * 137) % 360, 0);
  const channel = (/** @type {number} */ angle, /** @type {number} */ range) => {
    const level = (1 + Math.cos(((hue - angle) * Math.PI) / 180)) / 2;
    return Math.round(16 + range * level).toString(16);
  };
  return `#${channel(0, 180)}${channel(120, 110)}${channel(240, 200)}`;
}

/** @typedef {{ name: string, color: string, colorLight: string }} User */

/**
 * @typedef {object} Awareness
 * @property {number} clientID
 * @property {() => Map<number, { user?: User }>} getStates
 * @property {(field: 'user', user: User) => void} setLocalStateField
 * @property {(event: 'change', listener: () => void) => void} on
 */

/**
 * @param {Awareness} awareness
 * @returns {User} The local user.
 */
export function showPeople(awareness) {
  const field = /** @type {HTMLInputElement} */ (document.querySelector('#name'));

  function announceName() {
    const name = field.value.trim() || 'Guest';
    const color = colorOf(name);
    const user = { name, color, colorLight: `${color}40` };
    sessionStorage.setItem('name', name);
    awareness.setLocalStateField('user', user);
    return user;
  }

  awareness.on('change', () => {
    const users = [...awareness.getStates().values()].flatMap((state) => state.user ?? []);
    document.querySelector('#people')?.replaceChildren(...users.map((user) => {
      const item = document.createElement('li');
      item.textContent = user.name;
      item.style.backgroundColor = user.color;
      return item;
    }));
  });
  field.value = sessionStorage.getItem('name') ?? `Guest ${awareness.clientID % 100}`;
  field.oninput = announceName;
  return announceName();
}
