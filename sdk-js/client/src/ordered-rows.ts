// Rows in a linked list, so that thousands of waiting changes can each move a row in constant time.

import type { Row } from './api.ts';

class Link {
  row: Row = {};
  previous: Link = this;
  next: Link = this;

  detach(): void {
    this.previous.next = this.next;
    this.next.previous = this.previous;
  }

  moveBehind(other: Link): void {
    if (other === this) return;
    this.detach();
    this.previous = other;
    this.next = other.next;
    this.next.previous = this;
    other.next = this;
  }
}

/** A move does nothing if its neighbour is missing. */
export class OrderedRows {
  /** Joins the last row to the first. */
  #ends = new Link();
  #links = new Map<string, Link>();

  get(id: string): Row | undefined {
    return this.#links.get(id)?.row;
  }

  /** A new row goes last, and another keeps its place. */
  set(id: string, row: Row): void {
    let link = this.#links.get(id);
    if (!link) {
      link = new Link();
      link.moveBehind(this.#ends.previous);
      this.#links.set(id, link);
    }
    link.row = row;
  }

  delete(id: string): void {
    this.#links.get(id)?.detach();
    this.#links.delete(id);
  }

  moveFirst(id: string): void {
    this.#move(id, this.#ends);
  }

  moveBefore(id: string, neighbour: string): void {
    this.#move(id, this.#links.get(neighbour)?.previous);
  }

  moveBehind(id: string, neighbour: string): void {
    this.#move(id, this.#links.get(neighbour));
  }

  toArray(): Row[] {
    const rows: Row[] = [];
    for (let link = this.#ends.next; link !== this.#ends; link = link.next) rows.push(link.row);
    return rows;
  }

  #move(id: string, previous?: Link): void {
    if (previous) this.#links.get(id)?.moveBehind(previous);
  }
}
