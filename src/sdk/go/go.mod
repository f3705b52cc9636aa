module hapax

go 1.27
