// Your storage engine. Everything in this file is yours to design; docs/course/15-your-engine.md has the task.
import type { OpenEngine } from './interface.ts';

export const openEngine: OpenEngine = () => {
  throw new Error('openEngine is not written yet');
};
