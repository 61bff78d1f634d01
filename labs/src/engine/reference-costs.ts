// The costs of the model's engine. A handout has no model, so it gets the result in place of this file (teacher/handout.ts).
import type { Figure } from '../checks/property.ts';
import { openEngine } from '../model/engine.ts';
import { measureCosts } from './costs.ts';

export const referenceCosts = (): Promise<Figure[]> => measureCosts({ open: openEngine });
