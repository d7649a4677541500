import type { Span } from '../../../../core/base/time/index.ts';
import type { PointEdit } from '../../../../core/history/index.ts';
import type { Point } from '../../../../core/protocol/index.ts';

/** Keeps a durable copy of the values that one site is about to remove. If a method rejects, the change must wait. */
export interface Guard {
  /**
   * Saves the values that an edit will change. Call it under the site's lock, with the same edit that `Editor.apply` will get. Resolves
   * with false if the hub's operator has undone this edit, which must then be skipped.
   */
  beforeEdit(id: string, edit: PointEdit & { fromMs?: number | undefined }, signal: AbortSignal): Promise<boolean>;
  /**
   * Call it before `beforeEdit` if the hub will skip part of a deletion's time range. The site then names that part's readings one by one,
   * and this call lets `beforeRemove` save them under the same deletion.
   */
  expectList(id: string, devices: string[], range: Span): void;
  /**
   * Saves a copy of the points before their removal. Resolves with those to remove: all except any that the hub's operator has restored.
   */
  beforeRemove(points: Point[]): Promise<Point[]>;
  /**
   * Saves the stored values that late points will overwrite. Resolves with the points to write: all except those that would overwrite or
   * duplicate readings that the hub's operator has restored.
   */
  beforeWrite(points: Point[], onRead: (readings: number) => void): Promise<Point[]>;
  /** The time ranges in which an undo has restored readings, so that the hub is expected to hold more than the site. */
  shared(): Span[];
}
