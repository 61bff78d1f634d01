// Icons for member roles. They appear next to the role's name, and differ in shape so that they do not rely on color.
import { type Shape, shape } from './shape.ts';

export type Role = 'leader' | 'follower' | 'candidate' | 'learner' | 'silent';

/** Draws an 18 by 18 pixel icon with its top left corner at the origin. */
export function roleMark(role: Role): Shape {
  const line = { fill: 'none', stroke: 'var(--ink)', 'stroke-width': 2 };
  switch (role) {
    case 'leader':
      return shape(
        'g',
        {},
        shape('circle', { cx: 9, cy: 9, r: 8, fill: 'var(--ink)' }),
        shape('circle', { cx: 9, cy: 9, r: 2.5, fill: 'var(--paper)' }),
      );
    case 'follower':
      return shape('circle', { cx: 9, cy: 9, r: 7, ...line });
    case 'candidate': {
      // A candidate's ring always keeps a gap at the top right.
      const closed = 0.7;
      const round = 2 * Math.PI * 7;
      return shape('circle', { cx: 9, cy: 9, r: 7, ...line, 'stroke-dasharray': `${(round * closed).toFixed(1)} ${round.toFixed(1)}` });
    }
    case 'learner':
      return shape('rect', { x: 3, y: 3, width: 12, height: 12, rx: 1, ...line });
    case 'silent': {
      const danger = { fill: 'none', stroke: 'var(--danger)', 'stroke-width': 2 };
      const ring = shape('circle', { cx: 9, cy: 9, r: 7, ...danger, 'stroke-dasharray': '3 2.5' });
      return shape('g', {}, ring, shape('path', { d: 'M6 6l6 6M12 6l-6 6', ...danger }));
    }
  }
}
