import { expect } from 'chai'
import { type OpenRequest, OpenRequests } from '../../../../src/proxy/pipeline/open-requests.ts'

describe('OpenRequests', () => {
  for (const order of ['012', '021', '102', '120', '201', '210'])
    it(`unlinks requests that finish in the order ${order}, and lists the remaining ones`, async () => {
      const open = new OpenRequests()
      const requests = [0, 1, 2].map(
        (): OpenRequest => ({
          newer: undefined,
          older: undefined,
          movedBytes: undefined,
          endStalled: () => () => {},
          endIfSelected() {},
        }),
      )
      for (const request of requests) open.add(request)
      const emptied = open.waitUntilEmpty()
      const rest = new Set(requests)
      for (const index of order) {
        const request = requests[Number(index)] as OpenRequest
        open.remove(request)
        rest.delete(request)
        expect(open.list()).to.have.members([...rest])
        expect(request).to.include({ newer: undefined, older: undefined })
      }
      await emptied
    })
})
