package release

// DateLeaps lets log time leap when the date of a majority has jumped forward. A batch names the leap, and the header of a snapshot
// keeps the highest date of a group whose clocks were set back.
const DateLeaps = Eighth
