// The user's name field, and the list of people in the document.

/** TipTap accepts only hexadecimal colours. */
const COLORS = ['#4f46e5', '#c2410c', '#0f766e', '#be185d', '#0369a1', '#7e22ce', '#4d7c0f'];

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
    const color = COLORS[[...name].reduce((sum, letter) => sum + letter.charCodeAt(0), 0) % COLORS.length];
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
