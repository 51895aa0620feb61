// main.main is defined elsewhere: a package with an assembly file may declare functions without a body.
