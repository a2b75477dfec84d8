// A program for mutation.test.ts to mutate. It prints whether the role in its argument may write.
const role = process.argv[2]

if (role === 'auditor') console.log('denied')
else console.log(role === 'admin' ? 'allowed' : 'denied')
