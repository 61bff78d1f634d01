// Your service. Everything in this file is yours to design; docs/course/16-your-service.md has the task.
import type { CreateService } from './interface.ts';

export const createService: CreateService = () => {
  throw new Error('createService is not written yet');
};
