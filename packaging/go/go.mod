module tribunal-kafka

// Go refuses a dependency whose version is above that of the main module, so a higher one would break users' go.mod files.
go 1.22
