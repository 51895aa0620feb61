/**
 * Lets the user reorder an item of a list by mouse, touch or keyboard. `move` gets the item's new index.
 * @param {HTMLElement} item @param {HTMLElement} grip @param {(index: number) => void} move
 */
export function makeMovable(item, grip, move) {
  /** @param {Element | null} target */
  const moveTo = (target) => target && move([...(item.parentElement?.children ?? [])].indexOf(target));
  const marked = () => document.querySelector('[data-drop]');
  const clearMarker = () => marked()?.removeAttribute('data-drop');

  grip.onkeydown = (event) => {
    if (event.key === 'ArrowUp') moveTo(item.previousElementSibling);
    if (event.key === 'ArrowDown') moveTo(item.nextElementSibling);
    if (event.key.startsWith('Arrow')) event.preventDefault();
  };
  grip.onpointerdown = (event) => grip.setPointerCapture(event.pointerId);
  grip.onpointermove = (event) => {
    const target = document.elementFromPoint(event.clientX, event.clientY)?.closest('li');
    if (!target || !grip.hasPointerCapture(event.pointerId)) return;
    clearMarker();
    if (target !== item) target.dataset.drop = target.offsetTop < item.offsetTop ? 'before' : 'behind';
  };
  grip.onpointerup = () => moveTo(marked());
  grip.onlostpointercapture = clearMarker;
}
